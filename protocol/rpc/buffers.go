package rpc

import (
	"google.golang.org/grpc/experimental"
	"google.golang.org/grpc/mem"
)

// A full proposal has about 64 KiB. gRPC's default pool uses a buffer of 1 MiB for it and
// clears that each time. gRPC's encoder can only use the process-wide pool, so this
// replaces it. gRPC allows that only in an init function: the call is not thread-safe.
func init() {
	// The sizes are powers of two, from 256 bytes to 1 MiB.
	pool, err := mem.NewBinaryTieredBufferPool(8, 10, 12, 13, 14, 15, 16, 17, 18, 20)
	if err != nil {
		panic("rpc: " + err.Error()) // the sizes above are wrong
	}
	experimental.SetDefaultBufferPool(pool)
}
