package replica

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/barrage-im/barrage/core/replica/election"
)

// group gathers what this replica knows about its members in a term, for the decisions of package election.
func (s *Shard) group(term uint64) election.Group {
	group := election.Group{Shard: s.id, Self: s.node.cfg.Node}
	for _, p := range s.Peers() {
		group.Members = append(group.Members, s.member(term, p))
	}
	return group
}

func (s *Shard) member(term uint64, p Peer) election.Member {
	follower := s.followers.Get(term, p.ID)
	return election.Member{
		ID:          p.ID,
		Address:     p.Address,
		Voter:       p.Voter,
		Standing:    s.node.prober.standing(p.ID),
		Connected:   s.trans.Responds(p.ID),
		Unreachable: follower.Unreachable,
		Unfit:       follower.Unfit,
		Match:       follower.Match,
		Confirmed:   follower.Confirmed,
	}
}

// notFollowing returns the voters that this leader cannot count on, because they do not answer its heartbeats, or have lacked
// entries for too long. A new leader counts on every voter until it has learned otherwise.
func (s *Shard) notFollowing(term uint64, voters []string, now time.Time) (ids []string) {
	for _, id := range voters {
		follower := s.followers.Get(term, id)
		if follower.Unreachable || follower.Lag(now) > maxVoterLag*s.node.unit() {
			ids = append(ids, id)
		}
	}
	return ids
}

func peerOf(m election.Member) Peer { return Peer{ID: m.ID, Address: m.Address, Voter: m.Voter} }

func hasID(id string) func(election.Member) bool {
	return func(m election.Member) bool { return m.ID == id }
}

// awaitFollowers waits until done returns true. It returns ErrNotLeader when this node no longer leads in the term.
func (s *Shard) awaitFollowers(ctx context.Context, term uint64, done func() bool) error {
	for {
		followerChanged := s.followers.Changes()
		leaderChanged := s.LeaderChanges()
		if s.raft.State() != raft.Leader || s.raft.CurrentTerm() != term {
			return ErrNotLeader
		}
		if done() {
			return nil
		}

		select {
		case <-followerChanged:
		case <-leaderChanged:
		case <-s.halted:
			return ErrNotLeader
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// awaitCaughtUp waits for a member that passes the filter isCandidate, responds now, and has all entries that were committed
// before the call. It gives up as awaitResponses does.
func (s *Shard) awaitCaughtUp(ctx context.Context, isCandidate func(election.Member) bool) (found Peer, err error) {
	committed := s.raft.CommitIndex()
	began := time.Now()

	err = s.awaitResponses(ctx, func(group election.Group) bool {
		for _, m := range group.Members {
			found = peerOf(m)
			if isCandidate(m) && m.CaughtUp(committed, began) {
				return true
			}
		}
		return false
	})
	return found, err
}

// awaitResponses sends heartbeats now, and waits until done returns true. After two heartbeat intervals, but at least two
// seconds, it returns ErrNotCaughtUp.
func (s *Shard) awaitResponses(ctx context.Context, done func(election.Group) bool) error {
	term := s.raft.CurrentTerm()

	waitCtx, cancel := context.WithTimeout(ctx, 2*s.node.unit())
	defer cancel()
	stopHurrying := s.trans.HurryHeartbeats()
	defer stopHurrying()

	err := s.awaitFollowers(waitCtx, term, func() bool { return done(s.group(term)) })

	// Only this function's own timeout means that the members are too slow.
	if err != nil && waitCtx.Err() != nil && ctx.Err() == nil {
		return ErrNotCaughtUp
	}
	return err
}

// awaitQuorum waits until a quorum of the voters has accepted a request that was sent after a time.
func (s *Shard) awaitQuorum(ctx context.Context, term uint64, since time.Time) error {
	return s.awaitFollowers(ctx, term, func() bool { return s.group(term).ConfirmedSince(since) })
}

// awaitReturn waits until a follower responds to heartbeats, or is no longer a member.
func (s *Shard) awaitReturn(ctx context.Context, term uint64, id string) error {
	if !s.followers.Get(term, id).Unreachable {
		return nil
	}
	return s.awaitFollowers(ctx, term, func() bool {
		return !s.followers.Get(term, id).Unreachable || !slices.ContainsFunc(s.Peers(), func(p Peer) bool { return p.ID == id })
	})
}
