package cmd

import (
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestStatusShowsReplicaProblems(t *testing.T) {
	var out strings.Builder
	printReplicas(&out, []*rpc.NodeStatus{{Node: &rpc.Node{Id: "c1"}, Problem: "shard 1: no leader", Shards: []*rpc.ShardStatus{
		{Shard: 0, State: "leader", Leader: "c1"},
		{Shard: 1, State: "candidate", LastIndex: 2111328878280827, Problem: "no leader"},
		{Shard: 2, State: "follower", Leader: "c2", LagMs: 4000, Problem: "behind"},
	}}})
	want := `
REPLICA|STATE|TERM|LOG END|BEHIND|LAG|PROBLEM
control/c1|leader|0|0|0|0s|-
1/c1|candidate|0|2111328878280827|unknown|unknown|no leader
2/c1|follower|0|0|unknown|4s|behind
`
	if got := strings.ReplaceAll(out.String(), "\t", "|"); got != want {
		t.Errorf("got %s\nwant %s", got, want)
	}
}

func TestReplicasWithALeaderShowHowFarBehindTheyAre(t *testing.T) {
	const first = 2111328878280827
	node := func(id, state string, applied uint64) *rpc.NodeStatus {
		return &rpc.NodeStatus{Node: &rpc.Node{Id: id}, Shards: []*rpc.ShardStatus{{Shard: 1, State: state, Leader: "c1", AppliedIndex: applied}}}
	}
	var out strings.Builder
	printReplicas(&out, []*rpc.NodeStatus{node("c1", "leader", first+7), node("c2", "follower", first), node("c3", "follower", first+8), node("c4", "learner", 0)})
	want := `
REPLICA|STATE|TERM|BEHIND|LAG|PROBLEM
1/c1|leader|0|0|0s|-
1/c2|follower|0|7|0s|-
1/c3|follower|0|0|0s|-
1/c4|learner|0|all|0s|-
`
	if got := strings.ReplaceAll(out.String(), "\t", "|"); got != want {
		t.Errorf("got %s\nwant %s", got, want)
	}
}

func TestVotesDuringAMove(t *testing.T) {
	eu := []string{"eu1", "eu2", "eu3"}
	st := &rpc.ClusterStatusResponse{
		State: &rpc.ControlState{Placements: []*rpc.Placement{{Name: rpc.DefaultPlacement, Home: "eu", Voters: 3, Shards: []uint32{1, 2}}}},
		Nodes: []*rpc.NodeStatus{{Shards: []*rpc.ShardStatus{{Voters: eu}, {Shard: 1, Voters: eu}, {Shard: 2, Voters: []string{"eu1", "eu2", "ap1"}}}}},
	}
	for _, id := range append(eu, "ap1", "ap2", "ap3", "us1") {
		st.State.Nodes = append(st.State.Nodes, &rpc.Node{Id: id, Region: id[:2], Voter: id != "us1"})
	}
	check := func(want string) {
		t.Helper()
		var got []string
		for _, n := range st.GetState().GetNodes() {
			got = append(got, votes(st, n))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("got %v, want %s", got, want)
		}
	}
	check("yes yes later later later later no")
	st.State.Layout = &rpc.Layout{Replicas: []*rpc.Replicas{{Shard: 1, Voters: eu}, {Shard: 2, Voters: []string{"ap1", "ap2", "eu3"}}}}
	check("yes yes later yes later spare no")
}

func TestRoomsOfALostShardAreUnknown(t *testing.T) {
	state := &rpc.ControlState{Placements: []*rpc.Placement{{Shards: []uint32{1, 2}}}}
	nodes := []*rpc.NodeStatus{{Shards: []*rpc.ShardStatus{{Shard: 1, State: "leader", Leader: "c1", Term: 3}}}}

	var out strings.Builder
	printShards(&out, &rpc.ClusterStatusResponse{State: state, Nodes: nodes})

	got := strings.ReplaceAll(out.String(), "\t", "|")
	for _, want := range []string{"\n1|c1|3|-|-|0|", "\n2|-|-|-|-|unknown|"} {
		if !strings.Contains(got, want) {
			t.Errorf("got %s\nwant a row that begins with %s", got, want)
		}
	}
}
