package problem

import (
	"slices"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestOverloadNamesTheLargestSender(t *testing.T) {
	nodeWith := func(reports map[uint64]*rpc.Experience) *rpc.NodeStatus {
		return &rpc.NodeStatus{KnownProblems: &rpc.KnownProblems{Experiences: reports}}
	}
	status := &rpc.ClusterStatusResponse{Nodes: []*rpc.NodeStatus{
		nodeWith(map[uint64]*rpc.Experience{
			1: {SentBytesPerS: 600, LargestSender: "eve", LargestSenderBytesPerS: 500},
			2: {SentBytesPerS: 900, LargestSender: "ann", LargestSenderBytesPerS: 900, ReportAgeMs: 4000}, // it has left this node
		}),
		nodeWith(map[uint64]*rpc.Experience{2: {SentBytesPerS: 100, LargestSender: "ann", LargestSenderBytesPerS: 50}}),
	}}
	status.State = &rpc.ControlState{Edges: []*rpc.Edge{{Incarnation: 1, Name: "e1"}, {Incarnation: 2, Name: "e2"}}}
	items := list{{Kind: CoreOverloaded, Cause: "the leaders stay"}}

	items.explainOverload(status)

	want := `the leaders stay. Messages come to 700 B a second; the largest sender is "eve" on edge e1, with 500 B a second`
	if got := items[0].Cause; got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestOverloadOfEveryLeaderBelongsToNoRegion(t *testing.T) {
	const source = CoreNodeSource + "a"
	st := cluster("a", 0)
	st.Nodes[0].KnownProblems.Reports = []*rpc.ProblemReport{{Region: "eu", Source: source, Problems: []*rpc.Problem{CoreOverloaded.Because("the leaders stay")}}}

	got := List(st, time.Time{})

	want := Item{Kind: CoreOverloaded, Source: source, Cause: "the leaders stay", Runbook: CoreOverloaded.Runbook()}
	if !slices.Contains(got, want) {
		t.Errorf("got %#v, want %#v among them", got, want)
	}
}
