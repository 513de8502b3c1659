package problem

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/cluster/access"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// withEdges returns a cluster with the edges e1, e2 and so on. Each is described by its region, the age of a setting and
// its values, as in "eu 5m key1 key2". An edge with only a region runs a release that reports no access settings.
func withEdges(t *testing.T, setting string, edges ...string) *rpc.ClusterStatusResponse {
	st := cluster("abc", 0)
	st.State.Edges = nil
	known := st.GetNodes()[0].GetKnownProblems()

	for i, text := range edges {
		fields := strings.Fields(text)
		incarnation := uint64(i + 1)
		st.State.Edges = append(st.State.Edges, &rpc.Edge{Name: fmt.Sprint("e", incarnation), Region: fields[0], Incarnation: incarnation, Level: rpc.Level})
		known.ReportingEdges = append(known.ReportingEdges, incarnation)
		if len(fields) == 1 {
			st.State.Edges[i].Level = 4
			continue
		}

		age, err := time.ParseDuration(fields[1])
		if err != nil {
			t.Fatal(err)
		}
		settings := []*rpc.Guard{{Setting: setting, Values: fields[2:], AgeS: uint32(age.Seconds())}}
		known.Reports = append(known.Reports, &rpc.ProblemReport{Incarnation: incarnation, Guards: settings})
	}
	return st
}

func TestOnlyLastingDifferencesAreProblems(t *testing.T) {
	const none, changing, lasting = "none", "changing", "lasting"
	for name, tc := range map[string]struct {
		setting string
		edges   []string
		serve   bool
		want    string
	}{
		"same":                       {access.Hook, []string{"eu 9h set", "us 9h set"}, false, none},
		"older release":              {access.Hook, []string{"eu", "eu"}, true, none},
		"upgrade":                    {access.Hook, []string{"eu 9h set", "eu"}, true, changing},
		"forgotten upgrade":          {access.Hook, []string{"eu 13h set", "eu 1m set", "eu"}, true, lasting},
		"rolling change":             {access.Hook, []string{"eu 9h", "eu 20m set", "eu 30s set"}, false, changing},
		"rolling change has stopped": {access.Hook, []string{"eu 9h", "eu 20m set", "eu 3m set"}, false, lasting},
		"new edges hide nothing":     {access.Hook, []string{"eu 9h", "eu 2h set", "eu 30s set"}, false, lasting},
		"soak of a wave":             {access.Hook, []string{"eu 90h", "us 4h set"}, false, changing},
		"forgotten region":           {access.Hook, []string{"eu 90h", "us 13h set"}, false, lasting},
		"machines in two regions":    {access.Hook, []string{"eu 90h", "us 3m set"}, true, lasting},
		"key sets overlap":           {access.FetchedKeys, []string{"eu 90h a b", "eu 90h b c"}, false, none},
		"key set is not fetched yet": {access.FetchedKeys, []string{"eu 90h a", "eu 14m b"}, false, changing},
		"other key set":              {access.FetchedKeys, []string{"eu 90h a", "eu 90h b"}, false, lasting},
	} {
		st := withEdges(t, tc.setting, tc.edges...)
		if tc.serve {
			st.State.Machines = []*rpc.Machine{{Name: "e2"}}
		}

		summary := Summarize(st, time.Unix(1000, 0))

		got := map[[2]int]string{{0, 0}: none, {1, 0}: changing, {0, 1}: lasting}[[2]int{len(summary.Changes), len(summary.Problems)}]
		if got != tc.want {
			t.Errorf("%s: got the changes %q and the problems %v, want %s", name, summary.Changes, summary.Problems, tc.want)
		}
	}
}

func TestAccessProblemsNameEdgesAndSetting(t *testing.T) {
	st := withEdges(t, access.Hook, "eu 13h set", "eu 1h", "eu 1h set", "eu")
	st.State.Policies = &rpc.Policies{Policies: []*rpc.Policy{{Pattern: "live:*", Hook: "open"}, {Pattern: "quiet:*", Hook: "off"}}}
	// An earlier run of e1 is no longer attached, but its report is still kept.
	known := st.GetNodes()[1].GetKnownProblems()
	known.Reports = []*rpc.ProblemReport{{Source: "edge e1", Incarnation: 99, Guards: []*rpc.Guard{{Setting: access.Hook, AgeS: 9999}}}}

	var got []string
	for _, item := range List(st, time.Unix(1000, 0)) {
		got = append(got, fmt.Sprintf("%s: %s", item.Kind, item))
	}

	want := []string{
		"edges-differ: edges differ in filter.hook.address: set on e1, e3; not set on e2",
		"edges-differ: the keys and checks of e4 cannot be compared, because an older release does not report them; finish the upgrade",
		"policy-not-enforced: the policy for live:* needs filter.hook.address, which is not set on e2",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestEdgeThatHasYetToReportIsNotOlder(t *testing.T) {
	st := withEdges(t, access.Hook, "eu 13h set", "eu")
	st.State.Edges[1].Level = rpc.Level

	summary := Summarize(st, time.Unix(1000, 0))

	if len(summary.Changes) > 0 || len(summary.Problems) > 0 {
		t.Errorf("got the changes %q and the problems %v, want none", summary.Changes, summary.Problems)
	}
}
