package coretest

import (
	"crypto/sha256"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// chunkBytes is the size of the chunks in which a bundle is sent.
const chunkBytes = 1000

// PutBundle stores a bundle and returns its digest.
func (c *Core) PutBundle(data []byte) []byte {
	sum := sha256.Sum256(data)
	c.change(func() { c.bundles[string(sum[:])] = data })
	return sum[:]
}

// PutFilters replaces the filter sets.
func (c *Core) PutFilters(sets ...*rpc.FilterSet) {
	c.editState(func(s *rpc.ControlState) { s.Filters = sets })
}

// FetchFilter implements rpc.CoreServer.
func (c *Core) FetchFilter(req *rpc.FetchFilterRequest, stream grpc.ServerStreamingServer[rpc.FilterChunk]) error {
	c.mu.Lock()
	data, ok := c.bundles[string(req.GetDigest())]
	c.mu.Unlock()
	if !ok {
		return status.Error(codes.NotFound, "no such bundle")
	}
	for chunk := range slices.Chunk(data, chunkBytes) {
		if err := stream.Send(&rpc.FilterChunk{Data: chunk}); err != nil {
			return err
		}
	}
	return nil
}
