package serve

import (
	"slices"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// discoveryOn returns the discovery of the machine that runs an edge.
func discoveryOn(self *rpc.Edge, state *rpc.ControlState) *discovery {
	return &discovery{
		region: self.GetRegion(),
		state:  func() *rpc.ControlState { return state },
		self:   func() *rpc.Edge { return self },
		ready:  func() error { return nil },
	}
}

func TestDiscoveryOffersItsOwnEdgeWithoutALease(t *testing.T) {
	state := &rpc.ControlState{Edges: []*rpc.Edge{{Incarnation: 1, Region: "eu", Endpoints: []string{"wss://eu"}}}}
	self := &rpc.Edge{Incarnation: 2, Region: "us", Endpoints: []string{"wss://us"}}
	d := discoveryOn(self, state)

	if got, want := d.list("").Endpoints, []string{"wss://us", "wss://eu"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}

	self.Draining = true
	if got, want := d.list("").Endpoints, []string{"wss://eu"}; !slices.Equal(got, want) {
		t.Errorf("while the edge drains: got %q, want %q", got, want)
	}
}

func TestDiscoveryHasAProbeForEachMachine(t *testing.T) {
	state := &rpc.ControlState{}
	for i, name := range []string{"eu1", "eu2", "us1", "us2"} {
		endpoints := []string{"wss://" + name + "/v1/ws", "quic://" + name + ":443"}
		state.Edges = append(state.Edges, &rpc.Edge{Incarnation: uint64(i), Name: name, Region: name[:2], Endpoints: endpoints})
	}
	d := discoveryOn(state.Edges[0], state)

	var got []string
	for _, choice := range d.list("").Regions {
		for i, probe := range choice.Probes {
			got = append(got, strings.Join([]string{choice.Name, choice.Endpoints[i], probe}, " "))
		}
	}
	slices.Sort(got)

	want := []string{
		"eu wss://eu1/v1/ws https://eu1/readyz/clients",
		"eu wss://eu2/v1/ws https://eu2/readyz/clients",
		"us wss://us1/v1/ws https://us1/readyz/clients",
		"us wss://us2/v1/ws https://us2/readyz/clients",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
