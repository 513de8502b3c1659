package soak

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/barrage-im/barrage/fleet/bench/checked"
)

// Publishers take turns in the order of their numbers. If a room had several turns in a row, the
// viewers of the other rooms would report that as silence.
func TestClientsAlternateRoomsAndCoverRegions(t *testing.T) {
	urls := [][]string{{"a"}, {"b"}, {"c"}, {"d"}}
	for n := 1; n <= len(urls); n++ {
		for rooms := 1; rooms <= 6; rooms++ {
			r := run{opt: options{Regions: regions{urls[:n]}, Rooms: rooms, Viewers: (n - 1) * rooms}}
			pairs := map[string]bool{}
			for i := range n * rooms {
				m := r.memberConfig(i)
				pairs[m.Client.Endpoints[0]+m.Room] = true
				if next := r.memberConfig(i + rooms); next.Room != m.Room {
					t.Fatalf("%d regions, %d rooms: %s and %s are in different rooms", n, rooms, m.Name, next.Name)
				}
			}
			if len(pairs) != n*rooms || r.opt.minClients() != rooms {
				t.Errorf("%d regions, %d rooms: clients are in %v, and %d must publish", n, rooms, pairs, r.opt.minClients())
			}
		}
	}
}

func TestSummaryHasOnlyMeasuredTimes(t *testing.T) {
	report := Report{Viewers: 1, ViewerSilence: 250, Regions: []Region{
		{Server: "eu", Acknowledged: 9, Silence: 120},
		{Server: "us", ViewerSilence: 250},
	}}
	const want = "longest silence 120 ms\n  us: 0 acknowledged; longest silence of a viewer 250 ms\n  1 viewer:"
	var out strings.Builder
	if err := report.print(&out); err != nil || !strings.Contains(out.String(), want) {
		t.Errorf("%v:\n%s", err, &out)
	}
}

// The time after the last message would count as silence.
func TestRunEndsAtMessageLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		r := run{opt: options{Rate: 10, Rooms: 1, Duration: 2 * time.Second}, stderr: &out, group: checked.NewGroup(checked.Options{})}
		r.group.Sent.Store(maxSent)
		r.publish(t.Context())
		if r.age() > 1 || !strings.Contains(out.String(), "stopping early") {
			t.Errorf("ended after %g s:\n%s", r.age(), &out)
		}
	})
}
