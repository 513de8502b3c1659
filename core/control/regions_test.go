package control_test

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/control"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/addition"
)

func putRegion(r *rpc.Region, expect string) *rpc.ControlCommand {
	return &rpc.ControlCommand{Actor: "ann", Op: &rpc.ControlCommand_PutRegion{PutRegion: &rpc.PutRegion{Region: r, Expect: expect}}}
}

func region(name, state string) *rpc.Region { return &rpc.Region{Name: name, State: state} }

// inRegions returns a cluster with a node in each region.
func inRegions(t *testing.T, names ...string) *replica {
	t.Helper()
	r := newReplica()
	commands := []*rpc.ControlCommand{initCluster()}
	for _, name := range names {
		commands = append(commands, putNode(&rpc.Node{Id: "node-" + name, Address: "127.0.0.1:1", Region: name}))
	}
	r.must(t, 1000, commands...)
	return r
}

func TestRegionGoesThroughItsStates(t *testing.T) {
	r := inRegions(t, "eu", "us")
	for i, c := range []struct {
		put    *rpc.Region
		expect string
		since  int64
	}{
		{&rpc.Region{Name: "eu", State: "draining", Reason: "new switches", SinceMs: 7}, "active", 2000},
		{&rpc.Region{Name: "eu", State: "draining", Reason: "new routers"}, "", 2000}, // the same drain continues
		{region("eu", "drained"), "draining", 2002},
		{region("eu", "lost"), "draining", 2003}, // by an operator who has not seen that the drain has ended
		{&rpc.Region{Name: "eu", State: "active", Endpoints: []string{"wss://eu"}}, "lost", 2004},
	} {
		if e := r.must(t, 2000+int64(i), putRegion(c.put, c.expect)); codes(e) != "ok" || !e.Changed {
			t.Fatalf("step %d: %v, changed %t", i, e.Results, e.Changed)
		}
		r.reload(t)
		want := proto.CloneOf(c.put)
		want.SinceMs = c.since
		if got := r.State().Regions; len(got) != 1 || !proto.Equal(got[0], want) {
			t.Errorf("step %d: %v, want %v", i, got, want)
		}
	}
	last := r.Audit(0, 0)[len(r.Audit(0, 0))-1]
	if last.Actor != "ann" || last.Action != "put_region" || last.Detail != "eu is active, at wss://eu" {
		t.Errorf("the audit log has %v", last)
	}
	// A record without any information is deleted, and only once.
	if e := r.must(t, 3000, putRegion(region("eu", "active"), "active")); codes(e) != "ok" || !e.Changed || len(r.State().Regions) != 0 {
		t.Errorf("%v, remaining records %v", e.Results, r.State().Regions)
	}
	if e := r.must(t, 3000, putRegion(region("eu", "active"), "active")); codes(e) != "ok" || e.Changed {
		t.Errorf("the record was deleted twice: %v", e.Results)
	}
	if err := r.Load(&r.store); err != nil || len(r.State().Regions) != 0 {
		t.Errorf("after a restart there are the records %v, %v", r.State().Regions, err)
	}
}

func TestInvalidRegionsAreRefused(t *testing.T) {
	r := inRegions(t, "eu", "us", "ap")
	r.must(t, 1000, putRegion(region("ap", "lost"), ""), removeNode("node-ap"))
	long := strings.Repeat("x", 257)
	for _, c := range []struct {
		put    *rpc.Region
		expect string
		code   protocol.Code
		says   string
	}{
		{nil, "", protocol.BadArgument, "needs a name"},
		{region("", "lost"), "", protocol.BadArgument, "needs a name"},
		{region(long, "lost"), "", protocol.BadArgument, "256 bytes"},
		{&rpc.Region{Name: "eu", State: "lost", Reason: long}, "", protocol.BadArgument, "256 bytes"},
		{region("eu", "gone"), "", protocol.BadArgument, "use active, draining, drained or lost"},
		{&rpc.Region{Name: "eu", State: "lost", Endpoints: make([]string, 17)}, "", protocol.BadArgument, "16 endpoints"},
		{&rpc.Region{Name: "eu", State: "lost", Endpoints: []string{long}}, "", protocol.BadArgument, "256 bytes"},
		{region("ue", "draining"), "", protocol.NotFound, "known regions: eu us"},
		{region("ue", "active"), "", protocol.NotFound, "known regions: eu us"},
		{region("eu", "drained"), "draining", protocol.EpochChanged, "eu is active, not draining"},
	} {
		e := r.must(t, 1000, putRegion(c.put, c.expect))
		if codes(e) != c.code.Name() || !strings.Contains(e.Results[0].Message, c.says) || e.Changed {
			t.Errorf("%v, expecting %q: %v; want %s and %q", c.put, c.expect, e.Results, c.code.Name(), c.says)
		}
	}
	if e := r.must(t, 1000, putRegion(region("ap", "drained"), "lost")); codes(e) != "ok" {
		t.Errorf("a region without nodes and edges cannot be changed: %v", e.Results)
	}
}

func TestRegionWithoutProcessesCanLeaveService(t *testing.T) {
	for name, c := range map[string]struct {
		level  uint32
		put    *rpc.Region
		expect string
		want   string
	}{
		"drained":              {addition.LevelLapsedRegions, region("ap", "draining"), "active", "ok"},
		"lost":                 {addition.LevelLapsedRegions, region("ap", "lost"), "active", "ok"},
		"not read before":      {addition.LevelLapsedRegions, region("ap", "lost"), "", "not_found"},
		"given only endpoints": {addition.LevelLapsedRegions, &rpc.Region{Name: "ap", State: "active", Endpoints: []string{"wss://ap"}}, "active", "not_found"},
		"below its level":      {addition.LevelLapsedRegions - 1, region("ap", "lost"), "active", "not_found"},
	} {
		r := newReplica()
		r.must(t, 1000, initCluster(), putNode(&rpc.Node{Id: "node-eu", Address: "127.0.0.1:1", Region: "eu", Level: c.level}))
		r.must(t, 1000, &rpc.ControlCommand{Op: &rpc.ControlCommand_RaiseLevel{RaiseLevel: &rpc.RaiseLevel{Level: c.level}}})

		if e := r.must(t, 1000, putRegion(c.put, c.expect)); codes(e) != c.want {
			t.Errorf("%s: got %v, want %s", name, e.Results, c.want)
		}
	}
}

func TestLastActiveRegionStaysActive(t *testing.T) {
	r := inRegions(t, "eu", "us", "ap")
	r.must(t, 1000, putRegion(&rpc.Region{Name: "ap", State: "active", Reason: "kept"}, ""), removeNode("node-ap")) // it has neither nodes nor edges
	e := r.must(t, 1000, putRegion(region("eu", "draining"), ""), putRegion(region("us", "draining"), ""), putRegion(region("eu", "lost"), ""))
	if codes(e) != "ok forbidden ok" || !strings.Contains(e.Results[1].Message, "us is the last active region") {
		t.Errorf("%v", e.Results)
	}
	if e := r.must(t, 1000, putRegion(region("eu", "active"), ""), putRegion(region("us", "draining"), "")); codes(e) != "ok ok" {
		t.Errorf("after another region has become active again: %v", e.Results)
	}
}

func TestRegionsAreBounded(t *testing.T) {
	var names []string
	for i := range control.MaxRegions + 2 {
		names = append(names, fmt.Sprintf("r%02d", i))
	}
	r := inRegions(t, names...)
	for _, name := range names[:control.MaxRegions] {
		r.must(t, 1000, putRegion(region(name, "drained"), ""))
	}
	one := names[control.MaxRegions]
	if e := r.must(t, 1000, putRegion(region(one, "drained"), ""), putRegion(region(names[0], "active"), ""), putRegion(region(one, "drained"), "")); codes(e) != "overloaded ok ok" {
		t.Errorf("%v", e.Results)
	}
}

func TestPauseOfRebalancingLastsUntilItIsResumed(t *testing.T) {
	pause := func(region string, paused bool, reason string) *rpc.ControlCommand {
		return &rpc.ControlCommand{Actor: "ann", Op: &rpc.ControlCommand_PauseRebalancing{
			PauseRebalancing: &rpc.PauseRebalancing{Region: region, Paused: paused, Reason: reason},
		}}
	}
	r := level2(t)
	name := r.State().Nodes[0].Region
	if got := codes(r.must(t, 1000, pause(name, true, ""))); got != "forbidden" {
		t.Errorf("at level 2: %s", got)
	}
	r.must(t, 1000, putNode(levelNode("n1", 3, nil)), raiseLevel(3))
	before := uint64(len(r.Audit(0, 0)))
	got := codes(r.must(t, 2000, pause("mars", true, ""), pause(name, true, strings.Repeat("x", 300)),
		pause(name, true, "cup final"), pause(name, true, "again"), putRegion(region(name, "active"), "")))
	r.reload(t)
	if got != "not_found bad_argument ok ok ok" || !rpc.RegionOf(r.State(), name).GetRebalancingPaused() {
		t.Errorf("%s, with the regions %v", got, r.State().Regions)
	}
	r.must(t, 3000, pause(name, false, ""))
	r.reload(t)
	log := r.Audit(before, 0)
	if len(r.State().Regions) != 0 || len(log) != 2 || log[0].Detail != name+": cup final" || log[1].Action != "resume_rebalancing" {
		t.Errorf("regions %v, audit log %v", r.State().Regions, log)
	}
	r.must(t, 4000, pause(name, true, ""), removeNode("n1"), putRegion(region(name, "active"), ""))
	if len(r.State().Regions) != 0 {
		t.Errorf("a region that is gone cannot be forgotten: %v", r.State().Regions)
	}
}
