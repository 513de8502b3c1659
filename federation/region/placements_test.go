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
	if len(v.Shards) != 2 || v.Shards[1].Leader != "" || len(v.Shards[1].Voters) != 1 {
		t.Fatalf("the shards are %+v; want shard 1 with its voter and without a leader", v.Shards)
	}
	if !v.Region("us").Emptied {
		t.Error("the drain of a region waits for a shard that cannot be led from there")
	}
	obstacles := v.Region("ap").Obstacles
	if last := obstacles[len(obstacles)-1]; last.Kind != region.NoLeader || !strings.Contains(last.Message, "placement tokyo has all its voters") {
		t.Errorf("the obstacles are %v", obstacles)
	}
}
