package replica

import (
	"sync"
	"time"
)

// maxLagSamples bounds the leader's positions that a follower remembers: a minute of heartbeats.
const maxLagSamples = 256

// lag measures for how long a replica has lacked an entry that its leader has applied. It needs no common clock.
type lag struct {
	mu          sync.Mutex  // guards the fields below
	waiting     []lagSample // the leader's positions that this replica has not reached, the oldest first
	hasCaughtUp bool        // whether the replica has reached a position of its leader since it started, or since it last had no leader
}

type lagSample struct {
	index uint64
	heard time.Time
}

// observe notes the last index that the leader has applied.
func (l *lag) observe(index, applied uint64, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if n := len(l.waiting); n == 0 || n < maxLagSamples && index > l.waiting[n-1].index {
		l.waiting = append(l.waiting, lagSample{index, now})
	}
	l.drop(applied)
}

// lostLeader makes the replica count as starting again, until it has reached a position of a leader. A replica whose
// responses are lost still hears a heartbeat now and then, and must not look healthy after each one.
func (l *lag) lostLeader() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.hasCaughtUp = false
}

// drop removes the samples that this replica has reached by applying the entries up to an index. The caller holds mu.
func (l *lag) drop(applied uint64) {
	for len(l.waiting) > 0 && l.waiting[0].index <= applied {
		l.waiting = l.waiting[1:]
		l.hasCaughtUp = true
	}
}

// at returns how long ago this replica heard of the oldest entry that it still lacks. starting is true if the replica has
// not caught up since it started or lost its leader. The real lag may then be longer.
func (l *lag) at(applied uint64, now time.Time) (d time.Duration, starting bool) {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.drop(applied)
	if len(l.waiting) == 0 {
		return 0, false
	}
	return max(now.Sub(l.waiting[0].heard), 0), !l.hasCaughtUp
}
