package raftnet

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Followers is what a leader has seen of the other members. Raft knows most of it too, but does not tell.
type Followers struct {
	mu      sync.Mutex // guards the fields below
	term    uint64
	byID    map[string]Follower // of that term
	changed chan struct{}       // closed at the next change; nil: nobody waits
}

// A Follower is the replication progress of one member.
type Follower struct {
	Match           uint64    // its log is the same as the leader's up to this index
	PendingSnapshot uint64    // the index of the snapshot that it is being sent; 0: none
	Confirmed       time.Time // when the latest request was sent that it has accepted
	MaxRequest      int       // bytes of entries that one request may have while it catches up
	Heartbeats      uint64    // how many it was sent
	Unreachable     bool      // the latest heartbeat got no response
	Unfit           bool      // it asks not to be made the leader

	// Two positions of the leader, from which Lag is computed.
	reached, target position
}

// A position is the last index that the leader had applied at some time.
type position struct {
	index uint64
	at    time.Time
}

// ObserveLeader notes the last index that the leader has applied. The leader calls it before each heartbeat.
func (f *Follower) ObserveLeader(applied uint64, now time.Time) {
	current := position{index: applied, at: now}
	switch {
	case f.target.at.IsZero(): // the term has just begun
		f.reached = current
		f.target = current
	case f.Match >= f.target.index:
		f.reached = f.target
		f.target = current
	case f.Unreachable: // when it returns, it must fetch all that it has missed
		f.target = current
	}
}

// Lag returns the age of the newest position of the leader that the follower's log is known to have reached.
func (f *Follower) Lag(now time.Time) time.Duration {
	switch {
	case f.target.at.IsZero():
		return 0
	case f.Match >= f.target.index:
		return now.Sub(f.target.at)
	}
	return now.Sub(f.reached.at)
}

// Update updates a follower, unless a later term has begun.
func (f *Followers) Update(term uint64, id raft.ServerID, update func(*Follower)) {
	f.mu.Lock()
	defer f.mu.Unlock()

	if term < f.term {
		return
	}
	if term > f.term || f.byID == nil {
		f.term = term
		f.byID = map[string]Follower{}
	}

	follower := f.byID[string(id)]
	update(&follower)
	f.byID[string(id)] = follower

	if f.changed != nil {
		close(f.changed)
		f.changed = nil
	}
}

// record notes the outcome of a request.
func (f *Followers) record(id raft.ServerID, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse, sent time.Time, err error) {
	f.Update(req.Term, id, func(follower *Follower) {
		isHeartbeat := IsHeartbeat(req)
		if isHeartbeat {
			follower.Heartbeats++
			follower.Unreachable = err != nil
			follower.Unfit = err == nil && reportsUnfit(resp)
		}

		switch {
		case err != nil: // without a response, nothing new is known about its log
		case resp.Success:
			follower.Match = max(follower.Match, req.PrevLogEntry+uint64(len(req.Entries)))
			if sent.After(follower.Confirmed) {
				follower.Confirmed = sent
			}
		case !isHeartbeat:
			// The follower has refused the request, so its log may be shorter than it was.
			follower.Match = min(follower.Match, resp.LastLog)
		}
	})
}

// Get returns what is known of a follower in a term.
func (f *Followers) Get(term uint64, id string) Follower {
	f.mu.Lock()
	defer f.mu.Unlock()
	if term != f.term {
		return Follower{}
	}
	return f.byID[id]
}

// Changes returns a channel that is closed at the next update.
func (f *Followers) Changes() <-chan struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.changed == nil {
		f.changed = make(chan struct{})
	}
	return f.changed
}

// reportsUnfit reads the flag by which a follower declines to lead. Raft ignores this field in a heartbeat.
func reportsUnfit(heartbeat *raft.AppendEntriesResponse) bool { return heartbeat.NoRetryBackoff }
