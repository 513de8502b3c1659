package shards

import (
	"testing"

	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestHomeCountsOnlyWhileItIsActive(t *testing.T) {
	state := &rpc.ControlState{
		Placements: []*rpc.Placement{{Name: "default", Shards: []uint32{1}, Home: "eu"}, {Name: "any", Shards: []uint32{2}}},
		Nodes:      []*rpc.Node{{Id: "e", Region: "eu"}, {Id: "u", Region: "us"}, {Id: "a", Region: "ap"}, {Id: "gone", Region: "us", Removed: true}},
		Regions:    []*rpc.Region{{Name: "us", State: rpc.RegionActive, Reason: "noted"}, {Name: "ap", State: rpc.RegionLost}},
	}
	check := func(shard uint32, want map[string]int) {
		t.Helper()
		for node, w := range want {
			if got := leaderPriority(state, shard, node); got != w {
				t.Errorf("%s has leader priority %d for shard %d, want %d", node, got, shard, w)
			}
		}
	}
	check(1, map[string]int{"e": priorityHome, "u": priorityAny, "a": priorityNone, "gone": priorityNone, "new": priorityNone})
	check(2, map[string]int{"e": priorityAny, "u": priorityAny, "a": priorityNone})
	check(ControlID, map[string]int{"e": priorityAny, "u": priorityAny, "a": priorityNone})
	// If some nodes run the first release, nodes of newer versions are preferred as leaders, but the home region is
	// still more important.
	state.Nodes = append(state.Nodes, &rpc.Node{Id: "e2", Region: "eu", Level: 2}, &rpc.Node{Id: "u2", Region: "us", Level: 2}, &rpc.Node{Id: "a2", Region: "ap", Level: 2})
	check(1, map[string]int{"e": priorityHome, "e2": priorityHome + priorityNewVersion, "u2": priorityAny + priorityNewVersion, "a2": priorityNone})
	check(2, map[string]int{"u": priorityAny, "u2": priorityAny + priorityNewVersion})
	for _, left := range []string{rpc.RegionDraining, rpc.RegionDrained, rpc.RegionLost} {
		state.Regions = []*rpc.Region{{Name: "eu", State: left}}
		check(1, map[string]int{"e": priorityNone, "u": priorityAny, "a": priorityAny})
	}
}
