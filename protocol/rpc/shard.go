package rpc

import (
	"cmp"
	"maps"
	"slices"

	"github.com/barrage-im/barrage/protocol"
)

// DefaultPlacement is the placement of rooms whose policy names none.
const DefaultPlacement = "default"

// MatchPolicy returns the first policy whose pattern matches room. If it returns nil, the
// built-in default applies.
func MatchPolicy(policies []*Policy, room string) *Policy {
	for _, p := range policies {
		if protocol.MatchPattern(p.GetPattern(), room) {
			return p
		}
	}
	return nil
}

// NewestShards returns the status of each shard, by number. It uses the report of the
// replica that has seen most of the shard's log, because others may still name a former
// leader. During an election a shard has no leader.
func NewestShards(nodes []*NodeStatus) []*ShardStatus {
	newest := map[uint32]*ShardStatus{}
	for _, n := range nodes {
		for _, s := range n.GetShards() {
			if have := newest[s.GetShard()]; have == nil || newer(s, have) {
				newest[s.GetShard()] = s
			}
		}
	}
	return slices.SortedFunc(maps.Values(newest), func(a, b *ShardStatus) int { return cmp.Compare(a.GetShard(), b.GetShard()) })
}

// AllShards is like NewestShards, but also lists the shards whose data is on none of the responding nodes.
// Such a shard is listed without a leader, and with the members that the layout assigns to it.
func AllShards(state *ControlState, nodes []*NodeStatus) []*ShardStatus {
	// Leave out the shards that a recovery has replaced or is still creating. Recovering is 0 if there is no recovery.
	all := slices.DeleteFunc(NewestShards(nodes), func(s *ShardStatus) bool {
		return Obsolete(state, s.GetShard()) || s.GetShard() != 0 && s.GetShard() == state.GetLayout().GetRecovering()
	})

	for _, id := range RoomShards(state) {
		i, found := slices.BinarySearchFunc(all, id, func(s *ShardStatus, id uint32) int { return cmp.Compare(s.GetShard(), id) })
		r := ReplicasOf(state, id)
		unknown := &ShardStatus{Shard: id, Voters: r.GetVoters(), Nonvoters: r.GetLearners(), Problem: "no node that answers has its data"}
		if r == nil { // without a layout, every node has every shard
			unknown.Voters = VotingNodes(state)
		}

		if !found {
			all = slices.Insert(all, i, unknown)
		} else if len(all[i].GetVoters()) == 0 && all[i].GetLeader() == "" {
			all[i] = unknown
		}
	}
	return all
}

// newer reports whether report a is more up to date than b. The higher term wins, then a replica that knows the leader,
// then the leader itself, and then the higher applied index.
func newer(a, b *ShardStatus) bool {
	knowsLeader := func(s *ShardStatus) int { return min(1, len(s.GetLeader())) } // 1 for yes, 0 for no
	leads := func(s *ShardStatus) int {
		if s.GetState() == "leader" {
			return 1
		}
		return 0
	}

	return cmp.Or(
		cmp.Compare(a.GetTerm(), b.GetTerm()), cmp.Compare(knowsLeader(a), knowsLeader(b)),
		cmp.Compare(leads(a), leads(b)), cmp.Compare(a.GetAppliedIndex(), b.GetAppliedIndex()),
	) > 0
}
