package problem

import (
	"slices"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/cluster/survey"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// withStates is a cluster in one region with a voter for each state. All of them respond.
func withStates(states string, notFollowing ...string) *rpc.ClusterStatusResponse {
	all := strings.Fields(states)
	st := cluster(strings.Repeat("a", len(all)), 0)
	voters := st.Nodes[0].Shards[0].Voters
	for i, state := range all {
		replica := &rpc.ShardStatus{State: state, Voters: voters, Leader: "n0"}
		switch state {
		case "leader":
			replica.NotFollowing = notFollowing
		case "candidate":
			replica.Leader = ""
		}
		st.Nodes[i].Shards = []*rpc.ShardStatus{replica}
	}
	return st
}

func TestOnlyVotersThatFollowAreCounted(t *testing.T) {
	deadLeader := withStates("leader follower follower follower follower")
	deadLeader.Nodes = deadLeader.Nodes[1:]

	behind := withStates("leader follower follower")
	behind.Nodes[2].Shards[0].Problem = "this replica is behind its leader"

	for name, tc := range map[string]struct {
		status *rpc.ClusterStatusResponse
		want   string
	}{
		"all follow":             {withStates("leader follower follower follower follower"), "the loss of any 2"},
		"the leader misses two":  {withStates("leader follower follower follower follower", "n3", "n4"), "no further loss: only 3 of 5"},
		"a leader of 0.5.0":      {withStates("leader follower follower candidate candidate"), "no further loss: only 3 of 5"},
		"briefly behind":         {behind, "the loss of any one"},
		"an election":            {withStates("candidate candidate candidate candidate"), "nothing for now: some shards (control) have no leader"},
		"the leader has stopped": {deadLeader, "nothing for now"},
	} {
		if got := Survives(tc.status); !strings.HasPrefix(got, tc.want) {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}

func TestVoterThatDoesNotFollowIsAProblem(t *testing.T) {
	st := withStates("leader follower follower", "n2")

	if got, want := sourcesAndKinds(st), []string{"core node n2 replica-behind"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if survey.FitForDrill(st) == nil {
		t.Error("a drill may start")
	}
}

// Followers have no connection to each other until an election needs one.
func TestVoterWithExpiredCertificateIsNotCounted(t *testing.T) {
	for _, c := range []struct {
		states  string
		expired int
		want    string
	}{
		{"leader follower follower follower follower", 1, "the loss of any one core node, but not of a region; only 4 of 5"},
		{"leader follower follower", 1, "no further loss, because voters have expired certificates: n2"},
		{"leader follower follower", 3, "no further loss, because voters have expired certificates: n0, n1, n2"},
	} {
		st := withStates(c.states)
		for _, node := range st.Nodes[len(st.Nodes)-c.expired:] {
			node.CertificateExpired = true
		}

		if got := Survives(st); !strings.HasPrefix(got, c.want) {
			t.Errorf("got %q, want %q", got, c.want)
		}
		if err := survey.FitForDrill(st); err == nil || !strings.Contains(err.Error(), "has expired") {
			t.Errorf("the check before a drill returns %v, want an expired certificate", err)
		}
	}
}
