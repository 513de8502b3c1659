package problem

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// cluster has one edge, and a voter for each letter of regions. The last down voters do not respond.
func cluster(regions string, down int) *rpc.ClusterStatusResponse {
	st := &rpc.ClusterStatusResponse{State: &rpc.ControlState{Cluster: "c", Edges: []*rpc.Edge{{Name: "e", Incarnation: 1, Level: rpc.Level}}}}
	shard := &rpc.ShardStatus{Leader: "n0"}
	for i, region := range regions {
		n := &rpc.Node{Id: fmt.Sprint("n", i), Region: string(region), Voter: true}
		st.State.Nodes, shard.Voters = append(st.State.Nodes, n), append(shard.Voters, n.Id)
		if i < len(regions)-down {
			st.Nodes = append(st.Nodes, &rpc.NodeStatus{Node: n, Shards: []*rpc.ShardStatus{shard}, KnownProblems: &rpc.KnownProblems{ReportingEdges: []uint64{1}}})
		}
	}
	return st
}

func TestSurvives(t *testing.T) {
	for _, c := range []struct {
		regions string
		down    int
		want    string
	}{
		{"a", 0, "data is on one core node"},
		{"aa", 0, "data is on both core nodes, but losing either stops writes"},
		{"aa", 1, "writes have stopped"},
		{"aab", 0, "any one core node, but not of a region"},
		{"abc", 0, "any one core node, or of any one region"},
		{"abc", 1, "no further loss: only 2 of 3"},
		{"aabbc", 0, "any 2 core nodes, or of any one region"},
		{"aabbc", 1, "any one core node, but not of a region; only 4 of 5"},
	} {
		if got := Survives(cluster(c.regions, c.down)); !strings.Contains(got, c.want) {
			t.Errorf("%s with %d down: got %q, want %q", c.regions, c.down, got, c.want)
		}
	}
}

func TestList(t *testing.T) {
	type status = *rpc.ClusterStatusResponse
	drainedFor := func(duration time.Duration) func(status) {
		return func(s status) {
			s.State.Edges[0].Region = "a"
			s.State.Regions = []*rpc.Region{{Name: "a", State: rpc.RegionDraining, SinceMs: time.Unix(1000, 0).Add(-duration).UnixMilli()}}
		}
	}

	lapse := func(s status) { s.Nodes[0].LapsedRegions = []string{"b"} }

	for name, c := range map[string]struct {
		change func(status)
		want   []Kind
	}{
		"healthy":                       {func(status) {}, nil},
		"no quorum":                     {func(s status) { s.Nodes = s.Nodes[:1] }, []Kind{LostMajority, ReplicaMissing, ReplicaMissing}},
		"no leader":                     {func(s status) { s.Nodes[0].Shards[0].Leader = "" }, []Kind{CoreHasNoLeader}},
		"no edge":                       {func(s status) { s.State.Edges = nil }, []Kind{ProcessesMissing}},
		"silent edge":                   {func(s status) { s.State.Edges[0].Incarnation = 2 }, []Kind{EdgeWithoutCore}},
		"older node":                    {func(s status) { s.State.Edges[0].Incarnation, s.Nodes[0].KnownProblems = 2, nil }, nil},
		"clock":                         {func(s status) { s.Nodes[1].ClockAheadMs = new(int64(-2000)) }, []Kind{ClocksDiffer}},
		"word list":                     {func(s status) { s.State.Edges[0].Filters = []*rpc.FilterReport{{Problem: "no key"}} }, []Kind{FilterRefused}},
		"no federation":                 {func(s status) { s.State.Webhooks = &rpc.Webhooks{Webhooks: []*rpc.Webhook{{}}} }, []Kind{ProcessesMissing}},
		"slow disk":                     {func(s status) { s.Nodes[1].WriteMs = 3000 }, []Kind{DiskSlow}},
		"machine without an edge":       {func(s status) { s.State.Machines = []*rpc.Machine{{Name: "e"}, {Name: "gone"}} }, []Kind{ProcessesMissing}},
		"drained just now":              {drainedFor(time.Minute), nil},
		"drained and forgotten":         {drainedFor(25 * time.Hour), []Kind{RegionOutOfService}},
		"a region's last edge has died": {lapse, []Kind{ProcessesMissing}},
		"endpoints without an edge": {func(s status) {
			s.State.Regions = []*rpc.Region{{Name: "d", State: rpc.RegionActive, Endpoints: []string{"wss://d.example.com"}}}
		}, []Kind{ProcessesMissing}},
		"a region's edges may be behind a missing node": {func(s status) {
			lapse(s)
			s.Nodes = s.Nodes[:2]
		}, []Kind{ReplicaMissing}},
		"a drill has disconnected a region's last edge": {func(s status) {
			lapse(s)
			s.State.Drill = &rpc.Drill{Part: rpc.PartEdge, Name: "e2"}
			s.DrillLeftMs = new(uint32(1000))
		}, nil},
		"known to all nodes": {func(s status) {
			for _, n := range s.Nodes {
				n.KnownProblems.Own = []*rpc.Problem{BackupTooOld.Because("old")}
				n.KnownProblems.Reports = []*rpc.ProblemReport{{Source: "federation f", Problems: []*rpc.Problem{WebhookBehind.Because("late")}}}
			}
		}, []Kind{BackupTooOld, WebhookBehind}},
		"noticed by the nodes at different times": {func(s status) {
			for i, n := range s.Nodes {
				n.KnownProblems.Own = []*rpc.Problem{{Kind: string(BackupTooOld), Cause: "old", SinceMs: int64(i + 1)}}
			}
		}, []Kind{BackupTooOld}},
	} {
		st := cluster("abc", 0)
		c.change(st)
		var got []Kind
		for _, p := range List(st, time.Unix(1000, 0)) {
			got = append(got, p.Kind)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestForgottenRegionSaysSinceWhen(t *testing.T) {
	drainedAt := time.Unix(1000, 0)
	st := cluster("abc", 0)
	st.State.Edges[0].Region = "a"
	st.State.Regions = []*rpc.Region{{Name: "a", State: rpc.RegionDraining, SinceMs: drainedAt.UnixMilli()}}

	got := List(st, drainedAt.Add(25*time.Hour))

	if len(got) != 1 || got[0].SinceMs != drainedAt.UnixMilli() {
		t.Errorf("got %+v, want one problem with since_ms=%d", got, drainedAt.UnixMilli())
	}
}

func TestNodeBehindBadLinkIsNotDown(t *testing.T) {
	// Only n2 hears from the edge, and it has responded through n1.
	st := cluster("abc", 0)
	st.Nodes[0].KnownProblems.ReportingEdges = nil
	st.Nodes[1].KnownProblems.ReportingEdges = nil
	st.Relayed = []*rpc.RelayedStatus{{Status: st.Nodes[2], Caller: st.State.Nodes[0], Via: st.State.Nodes[1]}}
	st.Nodes = st.Nodes[:2]
	st.Unreachable = []string{"n2"}

	summary := Summarize(st, time.Unix(1000, 0))

	want := "the link between the core nodes n0 (a) and n2 (c) is slow or cut: both run, but calls get no response in time"
	if got := summary.Problems; len(got) != 1 || got[0].String() != want {
		t.Errorf("got %q, want only %q", got, want)
	}
	if want := "perhaps no further loss"; !strings.HasPrefix(summary.Survives, want) {
		t.Errorf("got %q, want %q", summary.Survives, want)
	}
}

func TestLostZoneIsNotALostCluster(t *testing.T) {
	// Shard 1 spans the regions. Shard 2 was only in the lost one.
	st := cluster("abc", 1)
	st.State.Placements = []*rpc.Placement{{Shards: []uint32{1, 2}}}
	st.State.Layout = &rpc.Layout{Replicas: []*rpc.Replicas{{Shard: 2, Voters: []string{"n2"}}}}
	for _, node := range st.Nodes {
		node.Shards = append(node.Shards, &rpc.ShardStatus{Shard: 1, Leader: "n0", Voters: []string{"n0", "n1", "n2"}})
	}

	summary := Summarize(st, time.Unix(1000, 0))

	if got := summary.Problems[0].Runbook; !strings.HasSuffix(got, "/lost-zone.md") {
		t.Errorf("got the runbook %s, want lost-zone", got)
	}
	if want := "some shards (2) accept no writes. The others work"; !strings.Contains(summary.Survives, want) {
		t.Errorf("got %q, want %q", summary.Survives, want)
	}
}
