package shards

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/survival"
)

// How often Track looks at a replica, apart from changes of the leader and of the control state.
const (
	fillingEvery = 50 * time.Millisecond // while it does not serve
	servingEvery = time.Second
)

// standings are what Track has last found out about the open replicas.
type standings struct {
	byReplica sync.Map // *replica.Shard → *rpc.ReplicaReport, which is never changed
	changed   Signal
}

// Serving returns this node's replica of a shard if reads may use it, or nil. A cluster with a layout assigns each shard to
// certain nodes; without one, every node has every shard. With a layout, an open replica may still be receiving its data, or
// may have been removed from its Raft group. Calls that need the leader can use any open replica.
func (s *Set) Serving(id uint32) *replica.Shard {
	shard := s.Get(id)
	if shard == nil || id == ControlID || s.State().GetLayout() == nil || s.standing(shard).GetServes() {
		return shard
	}
	return nil
}

// Served returns the replicas that serve reads, control first.
func (s *Set) Served() []*replica.Shard {
	if s.State().GetLayout() == nil {
		return s.All()
	}
	return slices.DeleteFunc(slices.Clone(s.All()), func(shard *replica.Shard) bool { return s.Serving(shard.ID()) != shard })
}

func (s *Set) standing(shard *replica.Shard) *rpc.ReplicaReport {
	v, _ := s.standings.byReplica.Load(shard)
	report, _ := v.(*rpc.ReplicaReport)
	return report
}

// Reports describes the open replicas to other nodes. The channel is closed when any field other than TimeMs changes.
func (s *Set) Reports() ([]*rpc.ReplicaReport, <-chan struct{}) {
	changed := s.StandingChanges()
	var all []*rpc.ReplicaReport
	for _, shard := range s.All() {
		if r := proto.CloneOf(s.standing(shard)); r != nil {
			if ms, sure := shard.Time(); sure {
				r.TimeMs = ms
			}
			all = append(all, r)
		}
	}
	return all, changed
}

// StandingChanges returns a channel that is closed when a replica begins or ceases to serve or to lead.
func (s *Set) StandingChanges() <-chan struct{} { return s.standings.changed.Next() }

// Track decides whether a replica serves, until ctx ends or the replica is closed.
func (s *Set) Track(ctx context.Context, shard *replica.Shard) {
	defer s.standings.changed.Wake()
	defer s.standings.byReplica.Delete(shard)
	// A replica that already has data, from a split or from before a restart, counts as filled even if it is behind. An
	// empty one must catch up first.
	filled := shard.AppliedIndex() > 0

	for {
		leaderChanged := shard.LeaderChanges()
		state, changed := s.Watch()
		filled = filled || shard.AppliedIndex() > 0 && (state.GetLayout() == nil || shard.Problem() == nil)
		report := s.evaluate(state, shard, filled)
		if !proto.Equal(report, s.standing(shard)) {
			s.standings.byReplica.Store(shard, report)
			s.standings.changed.Wake()
		}

		var recheck <-chan time.Time
		switch {
		case !report.GetServes():
			recheck = time.After(fillingEvery)
		case state.GetLayout() != nil:
			recheck = time.After(servingEvery)
		}
		select {
		case <-leaderChanged:
		case <-changed:
		case <-recheck:
		case <-shard.Done():
			return
		case <-ctx.Done():
			return
		}
	}
}

// evaluate returns the current report about a replica. filled says that the replica has received its initial data.
func (s *Set) evaluate(state *rpc.ControlState, shard *replica.Shard, filled bool) *rpc.ReplicaReport {
	r := &rpc.ReplicaReport{Shard: shard.ID(), Serves: filled}
	if state.GetLayout() == nil {
		return r // Serves is set even now, because Serving relies on it as soon as the cluster gets a layout
	}

	self := s.self.GetId()
	listed := rpc.ReplicasOf(state, shard.ID())
	problem := shard.Problem()
	member := slices.ContainsFunc(shard.Peers(), func(p replica.Peer) bool { return p.ID == self })
	// A replica that is leaving serves only while it has a leader, because losing the leader may be the only sign that it
	// was removed.
	wanted := listed == nil || listed.Wants(self) || listed.Holds(self) && !errors.Is(problem, replica.ErrNoLeader)

	r.Serves = filled && member && wanted && !errors.Is(problem, replica.ErrDiffers)
	r.Troubled = problem != nil
	r.Level = shard.Level()
	r.Survive, r.TooFewVoters = survival.Encode(s.Survives(shard))
	if shard.IsLeader() {
		r.LeadsTerm = shard.Term()
	}
	return r
}
