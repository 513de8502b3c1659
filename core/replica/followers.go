package replica

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// followers is what a leader has seen of the other members. Raft knows most of it too, but does not tell.
type followers struct {
	mu      sync.Mutex // guards the fields below
	term    uint64
	byID    map[string]follower // of that term
	changed chan struct{}       // closed at the next change; nil: nobody waits
}

type follower struct {
	has       uint64    // its log is the same as the leader's up to this index
	copying   uint64    // the index of the snapshot that it is being sent; 0: none
	confirmed time.Time // when the latest request was sent that it has accepted
	request   int       // bytes of entries that one request may have while it catches up
	silent    bool      // the latest heartbeat got no answer
	unfit     bool      // it asks not to be made the leader
}

// change updates a follower, unless a later term has begun.
func (f *followers) change(term uint64, id raft.ServerID, update func(*follower)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if term < f.term {
		return
	}
	if term > f.term || f.byID == nil {
		f.term, f.byID = term, map[string]follower{}
	}
	one := f.byID[string(id)]
	update(&one)
	f.byID[string(id)] = one
	if f.changed != nil {
		close(f.changed)
		f.changed = nil
	}
}

// record notes the outcome of a request.
func (f *followers) record(id raft.ServerID, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse, sent time.Time, err error) {
	f.change(req.Term, id, func(one *follower) {
		beat := isHeartbeat(req)
		if beat {
			one.silent, one.unfit = err != nil, err == nil && saysUnfit(resp)
		}
		switch {
		case err != nil:
		case resp.Success:
			one.has = max(one.has, req.PrevLogEntry+uint64(len(req.Entries)))
			if sent.After(one.confirmed) {
				one.confirmed = sent
			}
		case !beat:
			one.has = min(one.has, resp.LastLog)
		}
	})
}

// get returns what is known of a follower in a term.
func (f *followers) get(term uint64, id string) follower {
	f.mu.Lock()
	defer f.mu.Unlock()
	if term != f.term {
		return follower{}
	}
	return f.byID[id]
}

func (f *followers) changes() <-chan struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.changed == nil {
		f.changed = make(chan struct{})
	}
	return f.changed
}

// awaitFollowers waits until done returns true. It returns ErrNotLeader when this node no longer leads in the term.
func (s *Shard) awaitFollowers(ctx context.Context, term uint64, done func() bool) error {
	for {
		changed, moved := s.followers.changes(), s.LeaderChanges()
		if s.raft.State() != raft.Leader || s.raft.CurrentTerm() != term {
			return ErrNotLeader
		}
		if done() {
			return nil
		}
		select {
		case <-changed:
		case <-moved:
		case <-s.halted:
			return ErrNotLeader
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// awaitCaughtUp returns a member that wanted accepts, that answers now, and that has all entries that were committed
// before the call. If there is none soon, it returns ErrNotCaughtUp.
func (s *Shard) awaitCaughtUp(ctx context.Context, wanted func(Peer, follower) bool) (found Peer, err error) {
	term, committed, began := s.raft.CurrentTerm(), s.raft.CommitIndex(), time.Now()
	soon, cancel := context.WithTimeout(ctx, 2*s.node.unit())
	defer cancel()
	defer s.beats.hurry()()
	err = s.awaitFollowers(soon, term, func() bool {
		return slices.ContainsFunc(s.Peers(), func(p Peer) bool {
			f := s.followers.get(term, p.ID)
			found = p
			return wanted(p, f) && f.has >= committed && f.confirmed.After(began)
		})
	})
	if err != nil && soon.Err() != nil && ctx.Err() == nil {
		err = ErrNotCaughtUp
	}
	return found, err
}

// awaitVoters waits until a majority of the voters has accepted a request that was sent after a time.
func (s *Shard) awaitVoters(ctx context.Context, term uint64, since time.Time) error {
	return s.awaitFollowers(ctx, term, func() bool {
		voters, confirmed := 0, 0
		for _, p := range s.Peers() {
			if !p.Voter {
				continue
			}
			voters++
			if p.ID == s.node.cfg.Node || !s.followers.get(term, p.ID).confirmed.Before(since) {
				confirmed++
			}
		}
		return confirmed > voters/2
	})
}

// awaitReturn waits until a follower answers heartbeats, or is no longer a member.
func (s *Shard) awaitReturn(ctx context.Context, term uint64, id string) error {
	if !s.followers.get(term, id).silent {
		return nil
	}
	return s.awaitFollowers(ctx, term, func() bool {
		return !s.followers.get(term, id).silent || !slices.ContainsFunc(s.Peers(), func(p Peer) bool { return p.ID == id })
	})
}
