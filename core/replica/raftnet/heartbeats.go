package raftnet

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// beatsPerTimeout is how many heartbeats a follower gets within Config.Heartbeat.
const beatsPerTimeout = 4

// beats delays a leader's heartbeats to times that all shards and followers share. Raft sends each one at a random
// time, about seven times within Config.Heartbeat, and waking up for them is three quarters of what an idle cluster
// costs. Together, they wake each process once. A heartbeat that is late already, as between distant regions, does not
// wait.
type beats struct {
	origin time.Time // the same for all shards
	every  time.Duration
	halted <-chan struct{}

	mu      sync.Mutex                      // guards the fields below
	sent    map[raft.ServerID]time.Duration // when the last heartbeat was sent, after origin
	urgent  int                             // callers that wait for the responses to heartbeats
	hurried chan struct{}                   // closed while urgent > 0
}

func newBeats(origin time.Time, timeout time.Duration, halted <-chan struct{}) *beats {
	return &beats{
		origin:  origin,
		every:   timeout / beatsPerTimeout,
		halted:  halted,
		sent:    map[raft.ServerID]time.Duration{},
		hurried: make(chan struct{}),
	}
}

// IsHeartbeat is the test by which Raft's transport recognises a heartbeat.
func IsHeartbeat(req *raft.AppendEntriesRequest) bool {
	return req.PrevLogEntry == 0 && req.PrevLogTerm == 0 && len(req.Entries) == 0 && req.LeaderCommitIndex == 0
}

// wait returns when the next heartbeat to a follower is due: at the first multiple of every after the previous one.
func (b *beats) wait(follower raft.ServerID) {
	b.mu.Lock()
	due := b.sent[follower].Truncate(b.every) + b.every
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
