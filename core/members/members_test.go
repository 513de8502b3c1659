package members

import (
	"testing"

	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestNodesAreOnlyDroppedWhileAQuorumRemains(t *testing.T) {
	status := func(id string, applied uint64, voters ...string) *rpc.NodeStatus {
		return &rpc.NodeStatus{Node: &rpc.Node{Id: id}, Shards: []*rpc.ShardStatus{{Shard: 1, AppliedIndex: applied, Voters: voters}}}
	}
	for _, c := range []struct {
		responded []*rpc.NodeStatus
		drop      string
		safe      bool
	}{
		{[]*rpc.NodeStatus{status("a", 1, "a", "b", "c"), status("b", 1, "a", "b", "c"), status("c", 1, "a", "b", "c")}, "a", true},
		{[]*rpc.NodeStatus{status("a", 1, "a", "b", "c"), status("b", 1, "a", "b", "c")}, "c", true},
		{[]*rpc.NodeStatus{status("a", 1, "a", "b", "c"), status("b", 1, "a", "b", "c")}, "a", false},
		{[]*rpc.NodeStatus{status("a", 1, "a")}, "a", false},
		{[]*rpc.NodeStatus{status("a", 9, "a", "b"), status("b", 1, "a", "b", "c")}, "a", true}, // b has not received the change yet
	} {
		if err := safeToDrop(nil, c.responded, &rpc.RemoveNode{Id: c.drop}, nil); (err == nil) != c.safe {
			t.Errorf("drop %s of %v: %v", c.drop, c.responded, err)
		}
	}
}

func TestIdsAreNeverUsedAgain(t *testing.T) {
	state := &rpc.ControlState{Nodes: []*rpc.Node{{Id: "core-1", Removed: true}, {Id: "core-1.2"}}}
	if got := NextID(state, "core-0") + " " + NextID(state, "core-1"); got != "core-0 core-1.3" {
		t.Fatal(got)
	}
}

func TestDropKeepsTheLastCopies(t *testing.T) {
	onlyA := func(shard uint32, voters ...string) []*rpc.NodeStatus {
		return []*rpc.NodeStatus{{Node: &rpc.Node{Id: "a"}, Shards: []*rpc.ShardStatus{{Shard: shard, AppliedIndex: 1, Voters: voters}}}}
	}

	if safeToDrop(nil, onlyA(1, "a", "b", "c"), &rpc.RemoveNode{Id: "a", Lost: true}, nil) == nil {
		t.Error("the only node that responds can be dropped as lost")
	}
	if safeToDrop(nil, onlyA(0, "a", "b", "c"), &rpc.RemoveNode{Id: "b", Lost: true}, nil) == nil {
		t.Error("a node can be dropped while control has no quorum")
	}

	state := &rpc.ControlState{
		Placements: []*rpc.Placement{{Name: rpc.DefaultPlacement, Shards: []uint32{1}, Voters: 3}},
		Layout:     &rpc.Layout{Replicas: []*rpc.Replicas{{Shard: 1}}},
	}
	if checkRefilled(state, onlyA(1, "a", "b"), "a") == nil {
		t.Error("a second voter can be dropped before the first one is replaced")
	}
}
