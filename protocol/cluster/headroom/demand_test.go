package headroom_test

import (
	"maps"
	"testing"

	"github.com/barrage-im/barrage/protocol/cluster/headroom"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestDemandsCoverDrainsAndLargestRegion(t *testing.T) {
	state := &rpc.ControlState{Edges: []*rpc.Edge{edge(1, "eu", 61, 99), edge(2, "us", 10, 99), edge(3, "ap", 4, 99)}}
	for _, step := range []struct {
		want      map[string]headroom.Demand
		thenDrain string
	}{
		{map[string]headroom.Demand{"eu": {61, 0, 5}, "us": {10, 0, 31}, "ap": {4, 0, 31}}, "eu"},
		{map[string]headroom.Demand{"us": {10, 31, 65}, "ap": {4, 31, 71}}, "ap"},
		{map[string]headroom.Demand{"us": {10, 65, 65}}, "us"},
		{},
	} {
		if got := headroom.New(state).Demands(); !maps.Equal(got, step.want) {
			t.Errorf("with %v: %v, want %v", state.Regions, got, step.want)
		}
		state.Regions = append(state.Regions, &rpc.Region{Name: step.thenDrain, State: rpc.RegionDraining})
	}
}
