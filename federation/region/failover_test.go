package region_test

import (
	"strings"
	"testing"

	"github.com/barrage-im/barrage/federation/region"
	"github.com/barrage-im/barrage/protocol/cluster/headroom"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestMissingRoomNamesItsCause(t *testing.T) {
	busy := &rpc.EdgeLoad{Capacity: 100, Busy: true}
	disconnected := &rpc.EdgeLoad{Capacity: 100, State: rpc.EdgeLoad_UNAVAILABLE}
	for want, loads := range map[string][]*rpc.EdgeLoad{
		"spare capacity for 0, which is 6 too few; 2 edges there are overloaded": {busy, busy},
		"too few; 1 edge there is overloaded; 2 edges there are not ready":       {busy, disconnected, nil},
		"spare capacity for 2, which is 4 too few":                               {{Capacity: 2}},
		"and the other regions have spare capacity for 9":                        {busy, {Capacity: 9}},
	} {
		state := &rpc.ControlState{Level: rpc.Level, Edges: []*rpc.Edge{{Region: "eu", Sessions: 6, Load: busy}, {Region: "eu", Load: disconnected}}}
		for _, load := range loads {
			state.Edges = append(state.Edges, &rpc.Edge{Region: "us", Level: rpc.Level, Load: load})
		}
		if got := region.DescribeBalance(headroom.New(state).Without("eu")); !strings.HasSuffix(got, want) {
			t.Errorf("%q does not end in %q", got, want)
		}
	}
}
