package routing

import (
	"slices"
	"testing"

	"github.com/barrage-im/barrage/protocol/rpc"
)

type drainingCluster struct{ limited bool }

func (drainingCluster) Incarnation() uint64 { return 1 }

func (c drainingCluster) DrainQuota() *rpc.DrainQuota { return &rpc.DrainQuota{Limited: c.limited} }

func (drainingCluster) State() *rpc.ControlState {
	return &rpc.ControlState{
		Regions: []*rpc.Region{{Name: "eu", State: rpc.RegionDraining}},
		Edges: []*rpc.Edge{
			{Incarnation: 1, Region: "eu", Endpoints: []string{"ws://self"}},
			{Incarnation: 2, Region: "eu", Endpoints: []string{"ws://eu"}},
			{Incarnation: 3, Region: "us", Endpoints: []string{"ws://us"}},
		},
	}
}

func TestLimitedDrainOffersOwnRegion(t *testing.T) {
	for limited, want := range map[bool][]string{true: {"ws://eu", "ws://us"}, false: {"ws://us"}} {
		r, err := New(drainingCluster{limited}, "eu", nil)
		if err != nil {
			t.Fatal(err)
		}
		if got := r.OtherEndpoints(false); !slices.Equal(got, want) {
			t.Errorf("limited %t: %v, want %v", limited, got, want)
		}
	}
}
