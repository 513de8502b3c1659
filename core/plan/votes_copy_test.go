package plan_test

import (
	"testing"

	"github.com/barrage-im/barrage/core/plan"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestMissingVoteIgnoresVotersOfUnfinishedCopy(t *testing.T) {
	planned := []string{"ap1", "ap2", "ap3.2"}
	state := &rpc.ControlState{
		Placements: []*rpc.Placement{{Name: rpc.DefaultPlacement, Shards: []uint32{1}}},
		Layout:     &rpc.Layout{Replicas: []*rpc.Replicas{{Shard: 1, Voters: planned}}},
	}
	for _, id := range planned {
		state.Nodes = append(state.Nodes, &rpc.Node{Id: id, Voter: true})
	}
	// The snapshot is from before the shard moved.
	own := &rpc.ShardStatus{Shard: 1, Leader: "ap1", Voters: []string{"eu1", "eu2", "eu3"}, Abstains: true}
	self := &rpc.NodeStatus{Node: state.Nodes[2], Shards: []*rpc.ShardStatus{own}}
	for _, replaces := range []bool{true, false} {
		if plan.MissingVote(state, self, nil, replaces) == nil {
			t.Errorf("replaces=%t: no vote is missing during the copy", replaces)
		}
	}
	own.Voters, own.Abstains = planned, false
	if err := plan.MissingVote(state, self, nil, true); err != nil {
		t.Errorf("after the copy: %v", err)
	}
}
