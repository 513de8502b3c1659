package e2e

import (
	"slices"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// The core node that leads the rooms and the edge of its region are killed, and stay down. The
// clients of that region, including those that only read, resume in another one and lose nothing.
func TestRegionFailoverLosesNothing(t *testing.T) {
	need.Tier(t, need.Smoke)
	t.Parallel()
	c := rig.StartCluster(t, rig.ClusterOptions{
		Shards: 1, Regions: []string{"eu", "us", "ap"}, CoreFlags: []string{"--home", "eu", "--survive", "region"},
	})
	l := rig.StartLoad(t, c, rig.LoadOptions{Rooms: 3, PerRoom: 4, Interval: 100 * time.Millisecond, Seed: seed(t)})
	lost := c.Endpoints[:2]
	for i, room := range l.Rooms {
		reader := l.AddMember(t, "reader-"+room, room, i%len(lost))
		if at := reader.Client.State().Endpoint; !slices.Contains(lost, at) {
			t.Fatalf("%s is connected to %s, want one of %v", reader.Name, at, lost)
		}
	}
	c.MoveLeaders(t, c.Cores[0])
	l.Progress(t, 100)

	c.Cores[0].Kill()
	c.Edges[0].Kill()
	l.Progress(t, 100)

	if report := l.Finish(t); report.Gaps > 0 || report.Acks != report.Sends {
		t.Errorf("got %d gaps and %d acknowledgements, want 0 and %d", report.Gaps, report.Acks, report.Sends)
	}
}
