package problem

import (
	"slices"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestSlowNodeIsBlamedInsteadOfItsVictims(t *testing.T) {
	// In each case, n1 is behind its leader n0.
	for _, tc := range []struct {
		name string
		slow string
		down int
		want []string
	}{
		{name: "nobody is slow", want: []string{"core node n1 replica-behind"}},
		{name: "the leader", slow: "n0", want: []string{"core node n0 core-node-slow"}},
		{name: "the replica itself", slow: "n1", want: []string{"core node n1 core-node-slow", "core node n1 replica-behind"}},
		{name: "another follower", slow: "n2", want: []string{"core node n1 replica-behind", "core node n2 core-node-slow"}},
		{name: "a node that is down", slow: "n2", down: 1, want: []string{"core node n1 replica-behind", "core node n2 replica-missing"}},
	} {
		st := cluster("aaa", tc.down)
		st.Nodes[1].Shards = []*rpc.ShardStatus{{Leader: "n0", Voters: []string{"n0", "n1", "n2"}, Problem: "behind"}}
		st.Nodes[1].KnownProblems.Own = []*rpc.Problem{ReplicaBehind.Because("behind")}
		for i, node := range st.Nodes {
			if tc.slow != "" && node.Node.Id != tc.slow {
				problems := []*rpc.Problem{CoreNodeSlow.Because("%d ms", 300+i)}
				node.KnownProblems.Reports = []*rpc.ProblemReport{{Source: CoreNodeSource + tc.slow, Region: "a", Problems: problems}}
			}
		}

		if got := sourcesAndKinds(st); !slices.Equal(got, tc.want) {
			t.Errorf("%s: got %q, want %q", tc.name, got, tc.want)
		}
	}
}

// Scripts expect an array in the JSON.
func TestListWithoutProblemsIsNotNil(t *testing.T) {
	if List(cluster("abc", 0), time.Unix(1000, 0)) == nil {
		t.Error("got nil, want an empty list")
	}
}

func TestFollowersAreNotBlamedForAMissingLeader(t *testing.T) {
	// In each case, n0 says that it reaches no leader.
	for _, tc := range []struct {
		name    string
		leaders []string // as each node that responds knows it
		want    []string
	}{
		{"an election", []string{"", "", ""}, []string{" core-has-no-leader"}},
		{"the leader has just died", []string{"n2", "n2"}, []string{"core node n2 replica-missing"}},
		{"only n0 has timed out", []string{"", "n2"}, []string{"core node n2 replica-missing"}},
		{"no quorum", []string{""}, []string{" lost-majority", "core node n1 replica-missing", "core node n2 replica-missing"}},
		{"n0 does not hear the leader", []string{"", "n2", "n2"}, []string{"core node n0 core-has-no-leader"}},
		{"n0 cannot connect to the leader", []string{"n2", "n2", "n2"}, []string{"core node n0 core-has-no-leader"}},
	} {
		st := cluster("aaa", 3-len(tc.leaders))
		for i, leader := range tc.leaders {
			st.Nodes[i].Shards = []*rpc.ShardStatus{{Leader: leader, Voters: []string{"n0", "n1", "n2"}}}
		}
		st.Nodes[0].KnownProblems.Own = []*rpc.Problem{CoreHasNoLeader.Because("no leader")}

		if got := sourcesAndKinds(st); !slices.Equal(got, tc.want) {
			t.Errorf("%s: got %q, want %q", tc.name, got, tc.want)
		}
	}
}

// After the death of a leader, the elections of its shards end one by one.
func TestNoFollowerIsBlamedDuringElections(t *testing.T) {
	st := cluster("aaa", 1)
	voters := []string{"n0", "n1", "n2"}
	st.Nodes[0].Shards = []*rpc.ShardStatus{{Voters: voters}, {Shard: 1, Voters: voters}}
	st.Nodes[1].Shards = []*rpc.ShardStatus{{Voters: voters}, {Shard: 1, Voters: voters, Leader: "n1"}}
	st.Nodes[0].KnownProblems.Own = []*rpc.Problem{CoreHasNoLeader.Because("no leader")}

	got := sourcesAndKinds(st)

	if want := []string{" core-has-no-leader", "core node n2 replica-missing"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func sourcesAndKinds(st *rpc.ClusterStatusResponse) (items []string) {
	for _, item := range List(st, time.Unix(1000, 0)) {
		items = append(items, item.Source+" "+string(item.Kind))
	}
	return items
}
