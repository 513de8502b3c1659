//go:build race

package core_test

import "time"

// Raft sends each follower of each shard several heartbeats per election timeout. Under the race detector, those
// of a shorter timeout take so much CPU time that six nodes cannot keep their leaders on a busy machine.
const quickHeartbeat = time.Second
