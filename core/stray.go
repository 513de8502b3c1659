package core

import (
	"errors"
	"time"

	"github.com/barrage-im/barrage/core/replica"
)

// strayHeartbeats is how long, in heartbeats, a joining node keeps looking for its own cluster while it finds only a
// different one. That is enough for several elections.
const strayHeartbeats = 30

// A strayTimer decides when a joining node gives up because its data belongs to another cluster than its seeds. That
// ends the process for good, so it must not happen while the node's own peers are only starting or restarting.
type strayTimer struct {
	timeout time.Duration
	since   time.Time // since this time, all attempts have found a different cluster and no leader
}

func newStrayTimer(heartbeat time.Duration, now time.Time) *strayTimer {
	return &strayTimer{timeout: strayHeartbeats * heartbeat, since: now}
}

// observe records the result of an attempt to join, and reports whether the node should give up.
func (t *strayTimer) observe(joinErr error, hasLeader bool, now time.Time) bool {
	if hasLeader || !errors.Is(joinErr, replica.ErrOtherCluster) {
		t.since = now
	}
	return now.Sub(t.since) > t.timeout
}
