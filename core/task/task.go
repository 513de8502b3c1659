// Package task is the background work of a core node. Each task has its own type: Level raises the
// cluster's level, Clocks compares the nodes' clocks, a Lease keeps an edge in the control state, Tables copies
// control's tables to the room shards, and a Comparer compares the replicas of a shard.
//
// A task compares what is with what should be, and proposes the difference. So it may be repeated at any time, and a
// new leader continues where the old one stopped.
package task

import (
	"context"
	"time"

	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/shards"
)

const (
	// checkInterval is how often a leader checks its tasks when nothing has changed.
	checkInterval = time.Second
)

// Repeat calls check until ctx ends: whenever the shard's leader or the control state changes, and every second.
func Repeat(ctx context.Context, set *shards.Set, shard *replica.Shard, check func()) {
	tick := time.NewTicker(checkInterval)
	defer tick.Stop()
	for {
		moved := shard.LeaderChanges()
		_, changed := set.Watch()
		check()
		select {
		case <-ctx.Done():
			return
		case <-moved:
		case <-changed:
		case <-tick.C:
		}
	}
}
