package activity

import (
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestOnlyALapsedLeaseIsRemembered(t *testing.T) {
	edges := []*rpc.Edge{
		{Incarnation: 1, Region: "lapsed"},
		{Incarnation: 2, Region: "left"},
		{Incarnation: 3, Region: "draining", Draining: true},
		{Incarnation: 4, Region: "replaced"},
	}
	now := time.Unix(0, 0)
	var lapses Lapses

	lapses.Observe(&rpc.ControlState{Edges: edges}, []uint64{1, 3, 4}, now)
	lapses.Observe(&rpc.ControlState{Edges: []*rpc.Edge{{Incarnation: 5, Region: "replaced"}}}, nil, now)
	lapses.Observe(&rpc.ControlState{}, nil, now.Add(time.Minute))

	if got := strings.Join(lapses.Regions(), " "); got != "lapsed" {
		t.Errorf("got the regions %q, want only lapsed", got)
	}

	lapses.Observe(&rpc.ControlState{}, nil, now.Add(lapseLasts))
	if got := lapses.Regions(); len(got) > 0 {
		t.Errorf("got the regions %q after an hour, want none", got)
	}
}
