package control_test

import (
	"strings"
	"testing"

	"github.com/barrage-im/barrage/core/control"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestDrillRecords(t *testing.T) {
	r := newReplica()
	r.must(t, 1000, initCluster(), putEdge(1, 0, false))
	for _, id := range []string{"a", "b", "c"} {
		r.must(t, 1000, putNode(levelNode(id, rpc.Level, nil)))
	}
	now := int64(1000)
	start := func() uint64 {
		now += 5000
		e := r.must(t, now, putDrill(&rpc.Drill{Part: rpc.PartCore, Name: "a", ForMs: 1000, Id: 99}))
		if codes(e) != "ok" {
			t.Fatal(e.Results)
		}
		return e.Results[0].Drill
	}
	report := func(in *rpc.DrillReport, want string) {
		t.Helper()
		if got := codes(r.must(t, now, &rpc.ControlCommand{Op: &rpc.ControlCommand_DrillReport{DrillReport: in}})); got != want {
			t.Errorf("report of drill %d: %s, want %s", in.Id, got, want)
		}
	}
	if id := start(); id != 0 || r.State().Drill.DayMs != 0 || len(control.DrillRecords(r.Control)) != 0 {
		t.Fatalf("below its level, a drill must be stored as older nodes store it: %v", r.State().Drill)
	}
	report(&rpc.DrillReport{Id: 1, Verdict: "passed"}, "forbidden")

	r.must(t, now, raiseLevel(rpc.Level))
	id := start()
	shared := control.DrillRecords(r.Control)[0]
	report(&rpc.DrillReport{Id: id, Verdict: "first"}, "ok")
	report(&rpc.DrillReport{Id: id, Verdict: "second"}, "ok")
	report(&rpc.DrillReport{Id: id, Verdict: strings.Repeat("x", rpc.MaxDrillReport), TestClients: true}, "bad_argument")
	report(&rpc.DrillReport{Id: id, Verdict: "clients", TestClients: true}, "ok")
	r.reload(t)
	if got := control.DrillRecords(r.Control)[0].Reports; len(got) != 2 || got[0].Verdict != "first" || got[1].Verdict != "clients" || len(shared.Reports) > 0 {
		t.Errorf("stored %v; an earlier reader has %v", got, shared)
	}

	for range control.MaxDrillRecords {
		start()
	}
	r.reload(t)
	if got := control.DrillRecords(r.Control); len(got) != control.MaxDrillRecords || got[0].Drill.Id != id+1 {
		t.Errorf("%d records from %v on", len(got), got[0])
	}
	report(&rpc.DrillReport{Id: id, Verdict: "late"}, "not_found")
}
