package plan

import (
	"fmt"
	"slices"

	"github.com/barrage-im/barrage/protocol/cluster/survey"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// PlannedVoters returns the nodes that should vote in a shard, with or without a layout. They include the replacements
// that control has not recorded yet.
func PlannedVoters(state *rpc.ControlState, shard *rpc.ShardStatus) []string {
	r := rpc.ReplicasOf(state, shard.GetShard())
	switch {
	case state.GetLayout() == nil:
		return rpc.VotingNodes(state)
	case shard.GetShard() == 0: // control
		return Control(state, shard.GetVoters()).GetVoters()
	case r == nil:
		return nil
	}

	if next := NewChooser(state, nil).Needed(r); len(next.GetVoters()) > len(r.GetVoters()) {
		return next.GetVoters()
	}
	return r.GetVoters()
}

// MissingVote returns an error if a shard still needs the vote of the node self. A shard that is only moving to that node
// does not need its vote while the old voters remain.
//
// replacesOldID is true if the node has lost its data and joined under a new ID. The shards of its old ID may be copied to
// other nodes, so the node then waits for every shard that lacks voters.
func MissingVote(state *rpc.ControlState, self *rpc.NodeStatus, others []*rpc.NodeStatus, replacesOldID bool) error {
	id := self.GetNode().GetId()
	removed := func(voter string) bool {
		return slices.ContainsFunc(state.GetNodes(), func(n *rpc.Node) bool { return n.GetId() == voter && n.GetRemoved() })
	}

	// Ignore this node's replicas that cannot vote yet. While they replay the log, they report outdated lists of voters.
	current := &rpc.NodeStatus{Node: self.GetNode(), Shards: slices.DeleteFunc(slices.Clone(self.GetShards()), func(s *rpc.ShardStatus) bool {
		return rpc.ReplicasOf(state, s.GetShard()) != nil && !survey.HasVote(self, s.GetShard())
	})}

	for _, shard := range rpc.AllShards(state, append(slices.Clip(others), current)) {
		planned := PlannedVoters(state, shard)
		voters := slices.DeleteFunc(slices.Clone(shard.GetVoters()), removed)
		beingRefilled := replacesOldID && !rpc.ReplicasOf(state, shard.GetShard()).GetSettled()
		switch needed := slices.Contains(planned, id); {
		case survey.HasVote(self, shard.GetShard()):
			// The node already votes in this shard.
		case needed && slices.Contains(voters, id):
			return fmt.Errorf("shard %d: this node does not have all its data yet", shard.GetShard())
		case (needed || beingRefilled) && len(voters) < len(planned):
			return fmt.Errorf("shard %d has %d of its %d voters: see barrage placement list", shard.GetShard(), len(voters), len(planned))
		case beingRefilled && shard.GetLeader() == "" && len(planned) > 0:
			return fmt.Errorf("shard %d is being copied, and no leader of it responds: see barrage core status", shard.GetShard())
		}
	}
	return nil
}
