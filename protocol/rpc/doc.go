// Package rpc is what Barrage's own processes say to each other: the gRPC services and log
// entries generated from the schemas here, and the few rules that all processes must apply in
// the same way, such as which shard and which policy a room has.
package rpc
