package raftnet

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// beatsPerTimeout is how many heartbeats a follower gets within Config.Heartbeat.
const beatsPerTimeout = 4

// beats aligns the heartbeats of all shards and followers, so that each process wakes up once for all of them. On its
// own, Raft sends each heartbeat at a random time, about seven times within Config.Heartbeat. Those wake-ups are three
// quarters of the cost of an idle cluster. A heartbeat that is already late, as between distant regions, is not delayed.
type beats struct {
	origin   time.Time // the same for all shards
	interval time.Duration
	halted   <-chan struct{}

	mu      sync.Mutex                      // guards the fields below
	sent    map[raft.ServerID]time.Duration // when the last heartbeat was sent, after origin
	urgent  int                             // callers that wait for the responses to heartbeats
	hurried chan struct{}                   // closed while urgent > 0
}

func newBeats(origin time.Time, timeout time.Duration, halted <-chan struct{}) *beats {
	return &beats{
		origin:   origin,
		interval: timeout / beatsPerTimeout,
		halted:   halted,
		sent:     map[raft.ServerID]time.Duration{},
		hurried:  make(chan struct{}),
	}
}

// IsHeartbeat is the test by which Raft's transport recognises a heartbeat.
func IsHeartbeat(req *raft.AppendEntriesRequest) bool {
	return req.PrevLogEntry == 0 && req.PrevLogTerm == 0 && len(req.Entries) == 0 && req.LeaderCommitIndex == 0
}

// wait blocks until the next heartbeat to a follower is due. Heartbeats are due at multiples of b.interval: if that is
// 250 ms and the last one was sent at 610 ms, the next is due at 750 ms.
func (b *beats) wait(follower raft.ServerID) {
	b.mu.Lock()
	due := b.sent[follower].Truncate(b.interval) + b.interval
	hurried := b.hurried
	b.mu.Unlock()

	select {
	case <-time.After(due - time.Since(b.origin)):
	case <-hurried:
	case <-b.halted:
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.sent) >= maxConns { // most of them are no longer members
		clear(b.sent)
	}
	b.sent[follower] = time.Since(b.origin)
}

// hurry lets heartbeats go without delay until done is called.
func (b *beats) hurry() (done func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.urgent++
	if b.urgent == 1 {
		close(b.hurried)
	}
	return func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.urgent--
		if b.urgent == 0 {
			b.hurried = make(chan struct{})
		}
	}
}
