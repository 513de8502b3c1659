package problem

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestBadLinks(t *testing.T) {
	type status = *rpc.ClusterStatusResponse
	link := func(a, b string) string {
		return "the link between the core nodes " + a + " and " + b + " is slow or cut: both run, but calls get no response in time"
	}
	silent := func(answersProbes bool, ids ...string) (peers []*rpc.SilentPeer) {
		for _, id := range ids {
			peers = append(peers, &rpc.SilentPeer{Id: id, AnswersProbes: answersProbes})
		}
		return peers
	}

	// n0 leads in each case.
	for name, tc := range map[string]struct {
		regions      string
		change       func(status)
		want         []string
		wantSurvives string
	}{
		"a third node is asked": {"abc", func(s status) {
			s.Nodes[0].SilentPeers = silent(false, "n2")
			s.Nodes[2].SilentPeers = silent(false, "n0")
			s.Nodes[2].Shards = []*rpc.ShardStatus{{Voters: []string{"n0", "n1", "n2"}}}
			s.Nodes[2].KnownProblems.Own = []*rpc.Problem{CoreHasNoLeader.Because("no leader")}
		}, []string{link("n0 (a)", "n2 (c)")}, "perhaps no further loss"},

		"between followers": {"abc", func(s status) {
			s.Nodes[2].SilentPeers = silent(false, "n1")
		}, []string{link("n1 (b)", "n2 (c)")}, "perhaps no further loss"},

		"to a learner": {"abcd", func(s status) {
			s.Nodes[0].Shards[0].Voters = []string{"n0", "n1", "n2"}
			s.Nodes[3].SilentPeers = silent(false, "n1")
		}, []string{link("n1 (b)", "n3 (d)")}, "the loss of any one core node"},

		"between two regions": {"abb", func(s status) {
			s.Nodes[0].SilentPeers = silent(false, "n1", "n2")
		}, []string{link("n0 (a)", "n1 (b)") + "; the same holds for 1 more link on that route"}, "perhaps no further loss"},

		"only probes reach the leader": {"abc", func(s status) {
			s.Nodes = s.Nodes[1:]
			s.Nodes[0].SilentPeers = silent(true, "n0")
			s.Nodes[1].SilentPeers = silent(true, "n0")
		}, []string{link("n0 (a)", "n1 (b)"), link("n0 (a)", "n2 (c)")}, "nothing for now"},

		"only probes leave the asked node": {"abc", func(s status) {
			s.Nodes = s.Nodes[:1]
			s.Nodes[0].SilentPeers = silent(true, "n1", "n2")
		}, []string{link("n0 (a)", "n1 (b)"), link("n0 (a)", "n2 (c)")}, "perhaps nothing: most voters run"},

		"a node is down": {"abc", func(s status) {
			s.Nodes = s.Nodes[:2]
			s.Nodes[0].SilentPeers = silent(false, "n2")
		}, []string{"core node n2: it cannot be reached at "}, "no further loss: only 2 of 3"},

		"a node has just restarted": {"abc", func(s status) {
			s.Nodes[0].SilentPeers = silent(false, "n2")
			s.Nodes[2].UptimeMs = 800
		}, nil, "the loss of any one core node"},
	} {
		st := cluster(tc.regions, 0)
		tc.change(st)

		summary := Summarize(st, time.Unix(1000, 0))

		var got []string
		for _, item := range summary.Problems {
			got = append(got, item.String())
		}
		if !slices.Equal(got, tc.want) {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
		if !strings.HasPrefix(summary.Survives, tc.wantSurvives) {
			t.Errorf("%s: got %q, want %q", name, summary.Survives, tc.wantSurvives)
		}
	}
}
