package activity_test

import (
	"testing"
	"time"

	"github.com/barrage-im/barrage/core/activity"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestLostUsersAreDividedAmongEdges(t *testing.T) {
	var audiences activity.Audiences
	now := time.Unix(1000, 0)

	for _, step := range []struct {
		name     string
		after    time.Duration
		edge     uint64 // the incarnation of the second edge
		sessions uint32 // on that edge
		state    string
		want     uint32
	}{
		{"full", 0, 1, 100, rpc.RegionActive, 0},
		{"one edge restarts", time.Second, 2, 0, rpc.RegionActive, 50},
		{"a region's drain is no loss", time.Second, 2, 0, rpc.RegionDraining, 0},
		{"nearly all are back", time.Second, 2, 90, rpc.RegionActive, 0},
		{"a later show", time.Hour, 2, 100, rpc.RegionActive, 0},
		{"its viewers leave", time.Second, 2, 0, rpc.RegionActive, 0},
		{"the empty edge restarts", time.Second, 3, 0, rpc.RegionActive, 0},
	} {
		now = now.Add(step.after)
		audiences.Observe(&rpc.ControlState{
			Regions: []*rpc.Region{{Name: "eu", State: step.state}},
			Edges: []*rpc.Edge{
				{Incarnation: 100, Region: "eu", Sessions: 100},
				{Incarnation: step.edge, Region: "eu", Sessions: step.sessions},
				{Incarnation: 200, Region: "us", Sessions: 5000},
			},
		}, now)

		if got := audiences.LostPerEdge("eu"); got != step.want {
			t.Errorf("%s: got %d, want %d", step.name, got, step.want)
		}
	}
}
