package health

import (
	"errors"
	"slices"

	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A problem is the reason why this node cannot serve a shard well.
type problem struct {
	shard uint32
	err   error
	// limited is true if the node stays ready, because its edges need it for other shards.
	limited bool
}

// problems lists the shards that this node cannot serve well, control first.
//
// Without a layout, every node has every shard, and every problem makes the node unready. With a layout, shards have
// different nodes and fail independently: a region that is partitioned goes on with the shards whose voters it has, and the
// other regions with the rest. So a node on a working side of a partition stays ready, although it cannot reach some shards.
func (m *Monitor) problems() (list []problem) {
	state := m.shards.State()

	// regionWorks means that this node can serve at least one shard whose voters are all in its own region.
	var controlWorks, regionWorks bool
	for _, id := range append([]uint32{shards.ControlID}, rpc.RoomShards(state)...) {
		switch err := m.problem(id); {
		case err != nil:
			list = append(list, problem{shard: id, err: err})
		case id == shards.ControlID:
			controlWorks = true
		default:
			regionWorks = regionWorks || allVotersIn(state, id, m.shards.Self().GetRegion())
		}
	}

	// Decide which of the problems leave the node ready.
	for i := range list {
		p := &list[i]
		switch {
		case state.GetLayout() == nil, !m.directory.Settled(), !controlWorks && !regionWorks:
			// Every problem makes the node unready if there is no layout, if the node has not yet tried to reach all other
			// nodes since its start, or if it is not on a working side.
		case m.directory.Local(p.shard) == nil:
			// This node has no usable replica of the shard, and only forwards its requests.
			p.limited = true
		case errors.Is(p.err, replica.ErrNoLeader) && m.votesWithinRegion(p.shard) && m.directory.WorksElsewhere(p.shard):
			// The shard goes on without this voter, and no partition between regions explains that. The quorum checks on
			// Kubernetes count every ready node as a voter, so it must not be ready.
		case errors.Is(p.err, replica.ErrNoLeader) && !m.directory.LedElsewhere(p.shard):
			// No reachable node leads the shard, so the problem is not specific to this node.
			p.limited = true
		case errors.Is(p.err, replica.ErrNoLeader), errors.Is(p.err, replica.ErrBehind), errors.Is(p.err, ErrNoRelay):
			// After an outage, all nodes of a region catch up at once, so they stay ready. A node that has just restarted
			// does not (wasFit is false), so that a rollout waits for it.
			p.limited = regionWorks && m.wasFit.Load() && !allVotersIn(state, p.shard, m.shards.Self().GetRegion())
		}
	}

	if state.GetCluster() != "" && !slices.ContainsFunc(list, func(p problem) bool { return !p.limited }) {
		m.wasFit.Store(true)
	}
	return list
}

// problem returns the reason why this node cannot serve a shard well, or nil if it can.
func (m *Monitor) problem(shard uint32) error {
	_, address, hasLeader := m.directory.Leader(shard)
	switch own := m.directory.Local(shard); {
	case own != nil:
		if err := own.Problem(); err != nil {
			return err
		}
	case !hasLeader:
		return ErrNoLeader
	}
	if m.traffic.Fails(address, shard) {
		return ErrNoRelay
	}
	return nil
}

// votesWithinRegion reports whether this node is a voter of a shard, and all other voters are in its region.
func (m *Monitor) votesWithinRegion(shard uint32) bool {
	own := m.shards.Get(shard)
	if own == nil {
		return false
	}

	self := m.shards.Self()
	votes := false
	for _, peer := range own.Peers() {
		if peer.Voter && shards.NodeOf(m.shards.State(), peer.ID).GetRegion() != self.GetRegion() {
			return false
		}
		votes = votes || peer.Voter && peer.ID == self.GetId()
	}
	return votes
}

// allVotersIn reports whether the layout has all voters of a shard in one region.
func allVotersIn(state *rpc.ControlState, shard uint32, region string) bool {
	voters := rpc.ReplicasOf(state, shard).GetVoters()
	return len(voters) > 0 && !slices.ContainsFunc(voters, func(id string) bool { return shards.NodeOf(state, id).GetRegion() != region })
}

// Problems lists the shards that this node cannot serve well.
func (m *Monitor) Problems() *rpc.Health {
	h := &rpc.Health{}
	for _, p := range m.problems() {
		h.Problems = append(h.Problems, &rpc.ShardProblem{Shard: p.shard, Problem: p.err.Error(), Limited: p.limited})
	}
	return h
}

// Objection returns the problem because of which an edge should use another node, or nil. The edge accepts up to
// maxProblems problems. An edge from another region is also turned away if this node has a problem with control, or with a
// shard whose voters are all in the edge's region.
func (m *Monitor) Objection(h *rpc.Health, maxProblems uint32, region string) *rpc.ShardProblem {
	state := m.shards.State()
	foreign := state.GetLayout() != nil && region != m.shards.Self().GetRegion()
	tooMany := uint32(len(h.GetProblems())) > maxProblems
	for _, p := range h.GetProblems() {
		essential := foreign && (p.GetShard() == shards.ControlID || allVotersIn(state, p.GetShard(), region))
		if tooMany || essential {
			return p
		}
	}
	return nil
}

// Leaders reports for each room shard of the cluster whether this node knows a leader.
func (m *Monitor) Leaders() map[uint32]bool {
	known := map[uint32]bool{}
	for _, id := range rpc.RoomShards(m.shards.State()) {
		_, _, known[id] = m.directory.Leader(id)
	}
	return known
}
