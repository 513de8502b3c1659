package e2e

import (
	"slices"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/ops/need"
)

// The core node that leads the rooms and the edge of its region are killed, and stay down. The
// clients of that region, including those that only read, resume in another one and lose nothing.
func TestRegionFailoverLosesNothing(t *testing.T) {
	need.Tier(t, need.Smoke)
	t.Parallel()
	c := startCluster(t, clusterOptions{
		shards: 1, regions: []string{"eu", "us", "ap"}, core: []string{"--home", "eu", "--survive", "region"},
	})
	l := startLoad(t, c, loadOptions{rooms: 3, perRoom: 4, pause: 100 * time.Millisecond, seed: seed(t)})
	lost := c.endpoints[:2]
	for i, room := range l.rooms {
		reader, err := l.enter(t.Context(), "reader-"+room, room, i%len(lost))
		succeed(t, err)
		l.members = append(l.members, reader)
		if at := reader.conn.State().Endpoint; !slices.Contains(lost, at) {
			t.Fatalf("%s is connected to %s, want one of %v", reader.name, at, lost)
		}
	}
	c.lead(t, c.cores[0])
	l.progress(t, 100)

	c.cores[0].kill()
	c.edges[0].kill()
	l.progress(t, 100)

	if report := l.judge(t, l.complete(t)); report.Gaps > 0 || report.Acks != report.Sends {
		t.Errorf("got %d gaps and %d acknowledgements, want 0 and %d", report.Gaps, report.Acks, report.Sends)
	}
}
