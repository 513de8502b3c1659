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
		sessions uint32 // of the second edge
		state    string
		want     uint32
	}{
		{"full", 0, 100, rpc.RegionActive, 0},
		{"some leave", time.Second, 90, rpc.RegionActive, 0},
		{"one edge restarts", time.Second, 0, rpc.RegionActive, 50},
		{"a drain is no loss", time.Second, 0, rpc.RegionDraining, 0},
		{"long ago", time.Hour, 0, rpc.RegionActive, 0},
	} {
		now = now.Add(step.after)
		audiences.Observe(&rpc.ControlState{
			Regions: []*rpc.Region{{Name: "eu", State: step.state}},
			Edges:   []*rpc.Edge{{Region: "eu", Sessions: 100}, {Region: "eu", Sessions: step.sessions}, {Region: "us", Sessions: 5000}},
		}, now)

		if got := audiences.LostPerEdge("eu"); got != step.want {
			t.Errorf("%s: got %d, want %d", step.name, got, step.want)
		}
	}
}
