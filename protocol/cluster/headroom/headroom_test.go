package headroom_test

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/barrage-im/barrage/protocol/cluster/headroom"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func edge(incarnation uint64, region string, sessions, limit uint32) *rpc.Edge {
	return &rpc.Edge{Incarnation: incarnation, Region: region, Sessions: sessions, Level: rpc.Level, Load: &rpc.EdgeLoad{Capacity: limit}}
}

func TestBalanceCountsUsableRoom(t *testing.T) {
	type state = rpc.ControlState
	for name, tc := range map[string]struct {
		change  func(s *state, us *rpc.Edge)
		missing uint64
	}{
		"too small":     {func(*state, *rpc.Edge) {}, 45},
		"exact fit":     {func(_ *state, e *rpc.Edge) { e.Load.Capacity = 65 }, 0},
		"over limit":    {func(_ *state, e *rpc.Edge) { e.Sessions = 21 }, 60},
		"no limit":      {func(_ *state, e *rpc.Edge) { e.Load.Capacity = 0 }, 0},
		"overloaded":    {func(_ *state, e *rpc.Edge) { e.Load.Busy = true }, 60},
		"without core":  {func(_ *state, e *rpc.Edge) { e.Load.State = rpc.EdgeLoad_UNAVAILABLE }, 60},
		"stopping":      {func(_ *state, e *rpc.Edge) { e.Draining = true }, 60},
		"starting":      {func(_ *state, e *rpc.Edge) { e.Load = nil }, 60},
		"older release": {func(_ *state, e *rpc.Edge) { e.Load, e.Level = nil, 3 }, 0},
		"level 2":       {func(s *state, e *rpc.Edge) { e.Load, s.Level = nil, 2 }, 0},
		"lost":          {func(s *state, _ *rpc.Edge) { s.Regions = []*rpc.Region{{Name: "us", State: rpc.RegionLost}} }, 60},
		"draining":      {func(s *state, _ *rpc.Edge) { s.Regions = []*rpc.Region{{Name: "us", State: rpc.RegionDraining}} }, 65},
	} {
		s := &state{Level: rpc.Level, Edges: []*rpc.Edge{edge(1, "eu", 60, 100), edge(2, "us", 5, 20)}}
		tc.change(s, s.Edges[1])
		table := headroom.New(s)
		if got := table.Without("eu").Missing(); got != tc.missing {
			t.Errorf("%s: no spare capacity for %d clients, want %d", name, got, tc.missing)
		}
		if q := table.Quota("eu", 1, nil); q.GetLimited() != (tc.missing > 0) || q.GetClients() != 0 {
			t.Errorf("%s: the quota before a drain is %v", name, q)
		}
	}
}

func TestQuotasAddUpToFreeConnections(t *testing.T) {
	for free := range uint32(31) {
		state := &rpc.ControlState{
			Regions: []*rpc.Region{{Name: "ap", State: rpc.RegionDraining}, {Name: "eu", State: rpc.RegionDraining}},
			Edges:   []*rpc.Edge{edge(1, "eu", 7, 99), edge(2, "eu", 11, 99), edge(3, "ap", 13, 99), edge(4, "us", 9, 9), edge(5, "us", 9, 9+free)},
		}
		var sum uint32
		for _, e := range state.Edges[:3] {
			q := headroom.New(state).Quota(e.Region, e.Incarnation, rand.New(rand.NewPCG(1, 1)))
			sum += q.Clients
			if !q.Limited || q.Clients > e.Sessions || free > 0 && !slices.Equal(slices.Compact(q.Targets), []uint64{5}) {
				t.Errorf("%d free: edge %d has the quota %v", free, e.Incarnation, q)
			}
		}
		if sum != free {
			t.Errorf("the quotas add up to %d, want %d", sum, free)
		}
	}
}

func TestSilentRegionHasNoRoom(t *testing.T) {
	state := &rpc.ControlState{Edges: []*rpc.Edge{edge(1, "eu", 60, 100), edge(2, "us", 0, 100)}}
	for name, tc := range map[string]struct {
		known   *rpc.KnownProblems
		missing uint64
	}{
		"both report":        {&rpc.KnownProblems{ReportingEdges: []uint64{1, 2}}, 0},
		"us is silent":       {&rpc.KnownProblems{ReportingEdges: []uint64{1}}, 60},
		"an older core node": {nil, 0},
	} {
		table := headroom.FromStatus(state, []*rpc.NodeStatus{{KnownProblems: tc.known}})
		if got := table.Without("eu").Missing(); got != tc.missing {
			t.Errorf("%s: no spare capacity for %d clients, want %d", name, got, tc.missing)
		}
	}
}

func TestRoomFollowsTheScarcestResource(t *testing.T) {
	busyRooms := edge(2, "us", 200, 40_000)
	busyRooms.Load.CanServe = 4500

	table := headroom.New(&rpc.ControlState{Level: rpc.Level, Edges: []*rpc.Edge{edge(1, "eu", 5000, 40_000), busyRooms}})

	if got := table.Without("eu").Missing(); got != 700 {
		t.Errorf("got %d clients without spare capacity, want 700", got)
	}
}

func TestRoomDependsOnTheClientsThatWouldMove(t *testing.T) {
	busy := edge(1, "eu", 8000, 40_000)
	busy.Load = &rpc.EdgeLoad{CanServe: 10_000, BudgetNanocores: 1e9, ClientNanocores: 100_000}
	quiet := edge(2, "us", 10_000, 40_000)
	quiet.Load = &rpc.EdgeLoad{CanServe: 40_000, BudgetNanocores: 0.5e9, ClientNanocores: 10_000}
	state := &rpc.ControlState{Level: rpc.Level, Edges: []*rpc.Edge{busy, quiet}}

	if got := headroom.New(state).Without("eu").Free; got != 4000 {
		t.Errorf("the quiet edge has spare capacity for %d busy clients, want 4000", got)
	}
	if got := headroom.New(state).Without("us").Free; got != 2000 {
		t.Errorf("the busy edge has spare capacity for %d quiet clients, want the 2000 that it reports", got)
	}

	state.Regions = []*rpc.Region{{Name: "eu", State: rpc.RegionDraining}}
	if got := headroom.New(state).Quota("eu", 1, rand.New(rand.NewPCG(1, 1))).GetClients(); got != 4000 {
		t.Errorf("a drain may move %d busy clients, want 4000", got)
	}

	quiet.Sessions = 0
	quiet.Load = &rpc.EdgeLoad{BudgetNanocores: 0.5e9}
	if got := headroom.New(state).Without("eu").Missing(); got != 3000 {
		t.Errorf("an empty edge without a limit of connections lacks spare capacity for %d clients, want 3000", got)
	}
}
