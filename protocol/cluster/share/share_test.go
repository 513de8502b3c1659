package share_test

import (
	"math/rand/v2"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol/cluster/share"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func edge(incarnation uint64, sessions uint32) *rpc.Edge {
	return &rpc.Edge{
		Incarnation: incarnation, Region: "eu", Endpoints: []string{"wss://eu"}, Sessions: sessions,
		Load: &rpc.EdgeLoad{State: rpc.EdgeLoad_IDLE, Capacity: 1000},
	}
}

func ofFirst(state *rpc.ControlState) *rpc.Share {
	return share.New(state).Of(1, rand.New(rand.NewPCG(1, 1)))
}

func TestWhichEdgesShareTheClients(t *testing.T) {
	for name, c := range map[string]struct {
		change         func(other *rpc.Edge, r *rpc.Region)
		fair           uint32
		target, paused bool
	}{
		"equal":                  {func(*rpc.Edge, *rpc.Region) {}, 450, true, false},
		"twice as large":         {func(e *rpc.Edge, _ *rpc.Region) { e.Load.Capacity = 2000 }, 300, true, false},
		"without a limit":        {func(e *rpc.Edge, _ *rpc.Region) { e.Load.Capacity = 0 }, 450, true, false},
		"small and full":         {func(e *rpc.Edge, _ *rpc.Region) { e.Load.Capacity, e.Sessions = 100, 100 }, 909, false, false},
		"another region":         {func(e *rpc.Edge, _ *rpc.Region) { e.Region = "us" }, 900, false, false},
		"other transports":       {func(e *rpc.Edge, _ *rpc.Region) { e.Endpoints = []string{"tcps://eu"} }, 900, false, false},
		"old or off":             {func(e *rpc.Edge, _ *rpc.Region) { e.Load = nil }, 900, false, false},
		"disconnected from core": {func(e *rpc.Edge, _ *rpc.Region) { e.Load.State = rpc.EdgeLoad_UNAVAILABLE }, 900, false, false},
		"draining":               {func(e *rpc.Edge, _ *rpc.Region) { e.Draining = true }, 900, false, true},
		"paused":                 {func(_ *rpc.Edge, r *rpc.Region) { r.RebalancingPaused = true }, 450, true, true},
		"region is lost":         {func(_ *rpc.Edge, r *rpc.Region) { r.State = rpc.RegionLost }, 450, true, true},
	} {
		other, region := edge(2, 0), &rpc.Region{Name: "eu", State: rpc.RegionActive}
		c.change(other, region)
		got := ofFirst(&rpc.ControlState{Edges: []*rpc.Edge{edge(1, 900), other}, Regions: []*rpc.Region{region}})
		if got.GetFair() != c.fair || slices.Contains(got.GetTargets(), 2) != c.target || got.GetHold() != c.paused {
			t.Errorf("%s: %v; want share %d, target %t, paused %t", name, got, c.fair, c.target, c.paused)
		}
	}
}

func TestShareIsSmallInLargeRegion(t *testing.T) {
	state := &rpc.ControlState{}
	for i := range uint32(4096) {
		state.Edges = append(state.Edges, edge(uint64(i+1), 900-i%900))
	}
	if got := ofFirst(state); len(got.GetTargets()) == 0 || proto.Size(got) > 100 {
		t.Errorf("%d bytes: %v", proto.Size(got), got)
	}
}

func TestBusyEdgeGetsNoClients(t *testing.T) {
	state := &rpc.ControlState{Edges: []*rpc.Edge{edge(1, 900), edge(2, 0), edge(3, 1000), edge(4, 900)}}
	state.Edges[0].Load.Busy, state.Edges[1].Load.Busy = true, true
	if got := ofFirst(state); !slices.Equal(slices.Compact(got.GetSpare()), []uint64{4}) || len(got.GetTargets()) > 0 {
		t.Errorf("got %v, want only the spare edge 4", got)
	}
	state.Edges[3].Load.Busy = true
	if got := ofFirst(state); len(got.GetSpare()) > 0 {
		t.Errorf("all edges are busy or full, but got %v", got)
	}
}
