package serve

import (
	"slices"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestDiscoveryHasAProbeForEachMachine(t *testing.T) {
	state := &rpc.ControlState{}
	for _, name := range []string{"eu1", "eu2", "us1", "us2"} {
		endpoints := []string{"wss://" + name + "/v1/ws", "quic://" + name + ":443"}
		state.Edges = append(state.Edges, &rpc.Edge{Name: name, Region: name[:2], Endpoints: endpoints})
	}
	d := &discovery{region: "eu", state: func() *rpc.ControlState { return state }, ready: func() error { return nil }}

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
