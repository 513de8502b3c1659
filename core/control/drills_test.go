package control_test

import (
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol/rpc"
)

func putDrill(d *rpc.Drill) *rpc.ControlCommand {
	return &rpc.ControlCommand{Actor: "ann", Op: &rpc.ControlCommand_PutDrill{PutDrill: &rpc.PutDrill{Drill: d}}}
}

// threeRegions has a voter in each region, and an edge in each except ap.
func threeRegions(t *testing.T) *replica {
	t.Helper()
	r := newReplica()
	commands := []*rpc.ControlCommand{initCluster()}
	for _, name := range []string{"eu", "us", "ap"} {
		commands = append(commands, putNode(&rpc.Node{Id: "core-" + name, Address: "127.0.0.1:1", Region: name, Voter: true}))
	}
	us := putEdge(2, 0, false)
	us.GetPutEdge().Edge.Region = "us"
	r.must(t, 1000, append(commands, putEdge(1, 0, false), us)...)
	return r
}

func TestDrillHasItsBounds(t *testing.T) {
	r := threeRegions(t)
	for says, d := range map[string]*rpc.Drill{
		"needs a name":                            {Part: "region", ForMs: 5000},
		"must last from 1s to 2m0s, not 999ms":    {Part: "region", Name: "eu", ForMs: 999},
		"must last from 1s to 2m0s, not 2m0.001s": {Part: "region", Name: "eu", ForMs: 120_001},
		"use region, core or edge":                {Part: "moon", Name: "eu", ForMs: 5000},
		`unknown region "mars"`:                   {Part: "region", Name: "mars", ForMs: 5000},
		`unknown core "edge-1"`:                   {Part: "core", Name: "edge-1", ForMs: 5000},
	} {
		if e := r.must(t, 1000, putDrill(d)); !strings.Contains(e.Results[0].Message, says) || e.Changed {
			t.Errorf("%v: %v, want %q", d, e.Results, says)
		}
	}
	want := &rpc.Drill{Part: "region", Name: "eu", ForMs: 5000, Reason: "friday", BeginsMs: 3000}
	if e := r.must(t, 2000, putDrill(&rpc.Drill{Part: "region", Name: "eu", ForMs: 5000, Reason: "friday", BeginsMs: 7})); codes(e) != "ok" || !proto.Equal(r.State().Drill, want) {
		t.Fatalf("%v %v", e.Results, r.State().Drill)
	}
	if err := r.Load(&r.store); err != nil || !proto.Equal(r.State().Drill, want) {
		t.Errorf("loaded: %v %v", err, r.State().Drill)
	}
	next := &rpc.Drill{Part: "core", Name: "core-us", ForMs: 1000}
	if e := r.must(t, 7999, putDrill(next)); !strings.Contains(e.Results[0].Message, "isolating region eu from the network, for another 1ms") {
		t.Errorf("a second drill at the same time: %v", e.Results)
	}
	if e := r.must(t, 8000, putDrill(next)); codes(e) != "ok" {
		t.Errorf("a drill after the end of the first one: %v", e.Results)
	}
	i := slices.IndexFunc(r.Audit(0, 0), func(a *rpc.AuditRecord) bool { return a.Action == "put_drill" })
	if a := r.Audit(0, 0)[max(i, 0)]; a.Actor != "ann" || a.Detail != "region eu is off the network for 5s: friday" {
		t.Errorf("the audit log has %v", a)
	}
}

// A drill must not cause the disaster that it simulates.
func TestDrillLeavesQuorumAndEdge(t *testing.T) {
	r := threeRegions(t)
	r.must(t, 1000, removeNode("core-ap"), removeEdge(2))
	if e := r.must(t, 1000, putDrill(&rpc.Drill{Part: "core", Name: "core-eu", ForMs: 5000})); !strings.Contains(e.Results[0].Message, "only 1 of 2 voting core nodes would remain") {
		t.Errorf("without a majority: %v", e.Results)
	}
	if e := r.must(t, 1000, putDrill(&rpc.Drill{Part: "edge", Name: "edge-1", ForMs: 5000})); codes(e) != "forbidden" || !strings.Contains(e.Results[0].Message, "could not reconnect anywhere") {
		t.Errorf("without an edge: %v", e.Results)
	}
	r = threeRegions(t)
	r.must(t, 1000, putRegion(region("ap", "lost"), ""))
	if e := r.must(t, 1000, putDrill(&rpc.Drill{Part: "core", Name: "core-eu", ForMs: 5000})); !strings.Contains(e.Results[0].Message, "only 1 of 3 voting core nodes would remain") {
		t.Errorf("while another region is lost: %v", e.Results)
	}
	if r.State().Drill != nil {
		t.Error(r.State().Drill)
	}
}

func TestDrillOfLinkHasItsBounds(t *testing.T) {
	r := threeRegions(t)
	refused := func(says string, d *rpc.Drill) {
		t.Helper()
		d.ForMs = 5000
		if e := r.must(t, 1000, putDrill(d)); !strings.Contains(e.Results[0].Message, says) || e.Changed {
			t.Errorf("%v: %v, want %q", d, e.Results, says)
		}
	}
	refused("needs level 3", &rpc.Drill{Part: "partition", Name: "eu", Other: "us"})
	for _, name := range []string{"eu", "us", "ap"} {
		r.must(t, 1000, putNode(&rpc.Node{Id: "core-" + name, Address: "127.0.0.1:1", Region: name, Voter: name != "ap", Level: 3}))
	}
	r.must(t, 1000, &rpc.ControlCommand{Op: &rpc.ControlCommand_RaiseLevel{RaiseLevel: &rpc.RaiseLevel{Level: 3}}})
	refused(`unknown region "mars"`, &rpc.Drill{Part: "partition", Name: "eu", Other: "mars"})
	refused("two different regions", &rpc.Drill{Part: "partition", Name: "eu", Other: "eu"})
	refused("needs a delay", &rpc.Drill{Part: "slow", Name: "eu", Other: "ap"})
	refused("needs a delay", &rpc.Drill{Part: "slow", Name: "eu", Other: "ap", DelayMs: 2001})
	refused("every room could stop", &rpc.Drill{Part: "partition", Name: "eu", Other: "us"})
	if e := r.must(t, 1000, putDrill(&rpc.Drill{Part: "slow", Name: "eu", Other: "ap", ForMs: 5000, DelayMs: 200})); !e.Changed {
		t.Fatalf("a link to a region without a vote: %v", e.Results)
	}
	refused("still disturbing the link between eu and ap", &rpc.Drill{Part: "region", Name: "ap"})
	for _, end := range []struct {
		other   string
		changes bool
	}{{"us", false}, {"ap", true}, {"ap", false}} {
		if e := r.must(t, 3000, putDrill(&rpc.Drill{Part: "slow", Name: "eu", Other: end.other})); e.Changed != end.changes {
			t.Errorf("ending the drill between eu and %s: %v", end.other, e.Results)
		}
	}
	if end := rpc.DrillEnd(r.State().Drill); end != 3000 {
		t.Errorf("the drill ends at %d", end)
	}
}
