package rpc_test

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestChangeConnectsAnyTwoStates(t *testing.T) {
	ban := func(user, rooms string) *rpc.Sanction { return &rpc.Sanction{User: user, Action: "ban", Rooms: rooms} }
	states := []*rpc.ControlState{
		{},
		{Cluster: "c", Version: 1, Edges: []*rpc.Edge{{Incarnation: 2}, {Incarnation: 5}}, Policies: &rpc.Policies{}},
		{
			Cluster: "c", Version: 2, Edges: []*rpc.Edge{{Incarnation: 1}, {Incarnation: 2, Draining: true}, {Incarnation: 9}},
			Placements: []*rpc.Placement{{Name: "default"}}, Nodes: []*rpc.Node{{Id: "n"}}, Policies: &rpc.Policies{Version: 2},
			Filters: []*rpc.FilterSet{{Name: "f"}}, Regions: []*rpc.Region{{Name: "eu"}}, Drill: &rpc.Drill{Name: "eu"}, Level: 2, RenewedFrom: []string{"old"},
			Sanctions: &rpc.PatternSanctions{Version: 1, Sanctions: []*rpc.Sanction{ban("ann", "*"), ban("bob", "a*")}},
		},
		{Cluster: "c", Version: 3, Level: 3, Sanctions: &rpc.PatternSanctions{Version: 4, Sanctions: []*rpc.Sanction{ban("bob", "*"), ban("bob", "a*")}}},
	}
	for i, from := range states {
		for j, to := range states {
			before, change := proto.CloneOf(from), rpc.DiffStates(from, to)
			if (change == nil) != (i == j) {
				t.Fatalf("%d to %d: %v", i, j, change)
			}
			if got := change.ApplyTo(from); !proto.Equal(got, to) || !proto.Equal(from, before) {
				t.Errorf("%d to %d: got %v, and the first state is now %v", i, j, got, from)
			}
		}
	}
	newer := rpc.ShallowState(states[2])
	newer.Version++
	if change := rpc.DiffStates(states[2], newer); change != nil {
		t.Errorf("only the version differs, but the change is %v", change)
	}
	raised := rpc.ShallowState(newer)
	raised.Level++
	if got := rpc.DiffStates(newer, raised).ApplyTo(states[2]); !proto.Equal(got, raised) {
		t.Errorf("after a version that was not sent, the state is %v", got)
	}
}
