package service_test

import (
	"testing"

	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestPlacementExplainsLeaderOutsideHome(t *testing.T) {
	all := []string{"c-eu", "c-us", "c-ap"}
	for _, c := range []struct {
		home, leader      string
		voters            []string
		survives, waiting string
	}{
		{"eu", "c-eu", all, "region", ""},
		{"", "c-us", all, "region", ""},
		{"", "", all, "region", "shard 1 has no leader"},
		{"ap", "c-us", all, "region", "region ap is not active"},
		{"eu", "c-us", all[1:], "nothing", "shard 1 has no voter in eu"},
		{"eu", "c-us", all, "region", "c-us leads shard 1 until a voter in eu answers and has caught up"},
	} {
		state := &rpc.ControlState{
			Placements: []*rpc.Placement{{Name: "default", Shards: []uint32{1}, Home: c.home, Survive: "region"}},
			Regions:    []*rpc.Region{{Name: "ap", State: rpc.RegionDraining}},
		}
		for _, id := range all {
			state.Nodes = append(state.Nodes, &rpc.Node{Id: id, Region: id[2:]})
		}
		nodes := []*rpc.NodeStatus{{Shards: []*rpc.ShardStatus{{Shard: 1, Leader: c.leader, Voters: c.voters}}}}
		got := service.Placements(&rpc.ClusterStatusResponse{State: state, Nodes: nodes})[0]
		if got.Survives != c.survives || got.Waiting != c.waiting || (got.AtHome == 1) != (c.waiting == "") {
			t.Errorf("%v: got %+v", c, got)
		}
	}
}

func TestPlacementSurvivalFollowsWeakestShard(t *testing.T) {
	state := &rpc.ControlState{
		Placements: []*rpc.Placement{{Name: "default", Shards: []uint32{1, 2, 3}}},
		Nodes:      []*rpc.Node{{Id: "a", Region: "eu"}, {Id: "b", Region: "eu"}, {Id: "c", Region: "us"}, {Id: "d", Region: "ap"}},
		Layout:     &rpc.Layout{Replicas: []*rpc.Replicas{{Shard: 3, Voters: []string{"b", "c", "d"}}}, Splits: []uint32{2}},
	}
	nodes := []*rpc.NodeStatus{{Shards: []*rpc.ShardStatus{{Shard: 1, Voters: []string{"a"}}, {Shard: 2, Voters: []string{"a", "b", "c"}}}}}
	p := service.Placements(&rpc.ClusterStatusResponse{State: state, Nodes: nodes})[0]
	if d := p.Details; p.Survives != "nothing" || d[1].Survives != "zone" || d[2].Survives != "region" || d[0].Splits || !d[1].Splits {
		t.Errorf("%+v", p)
	}
}
