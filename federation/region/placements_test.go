package region_test

import (
	"strings"
	"testing"

	"github.com/barrage-im/barrage/federation/region"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestShardOnlyInUnreachableRegion(t *testing.T) {
	state := &rpc.ControlState{
		Nodes:      []*rpc.Node{{Id: "eu1", Region: "eu"}, {Id: "us1", Region: "us"}, {Id: "ap1", Region: "ap"}},
		Regions:    []*rpc.Region{{Name: "us", State: rpc.RegionDraining}},
		Placements: []*rpc.Placement{{Name: "tokyo", Shards: []uint32{1}, Voters: 3}},
		Layout:     &rpc.Layout{Replicas: []*rpc.Replicas{{Shard: 1, Voters: []string{"ap1"}}}},
	}

	v := region.NewView(state, []*rpc.NodeStatus{{Node: state.Nodes[0], Shards: []*rpc.ShardStatus{{Leader: "eu1", Voters: []string{"eu1"}}}}})
	if len(v.Shards) != 2 {
		t.Fatalf("shards = %+v, want control and shard 1", v.Shards)
	}
	if got := v.Shards[1].Leader; got != "" {
		t.Errorf("leader of shard 1 = %q, want none", got)
	}
	if got := v.Shards[1].Voters; len(got) != 1 {
		t.Errorf("voters of shard 1 = %v, want one", got)
	}

	if !v.Region("us").Emptied {
		t.Error("the drain of a region waits for a shard that cannot be led from there")
	}

	obstacles := v.Region("ap").Obstacles
	last := obstacles[len(obstacles)-1]
	if last.Kind != region.NoLeader {
		t.Errorf("kind of the last obstacle = %q, want %q", last.Kind, region.NoLeader)
	}
	if want := "placement tokyo has all its voters"; !strings.Contains(last.Message, want) {
		t.Errorf("last obstacle = %q, want it to contain %q", last.Message, want)
	}
}
