package e2e

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/history"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// checkPhoneFailover lets a driver's publishers and read-only viewers lose an edge, the leader, the other edge, and
// then a whole region in a drill. It logs how long the drill has interrupted them, and Go's viewers beside them.
func checkPhoneFailover(t *testing.T, driver []string) {
	const viewers = 10
	c := rig.StartCluster(t, rig.ClusterOptions{Regions: []string{"eu", "us", "ap"}})
	l := rig.StartLoad(t, c, rig.LoadOptions{Rooms: 2, PerRoom: 1, Interval: time.Second, Seed: seed(t)})
	crowd := startPhoneCrowd(t, l, driver)
	for i := range viewers {
		crowd.join(t, fmt.Sprint("phone-", i), phoneMember{room: l.Rooms[i%2], publishes: i < 6}, c.Endpoints[0], c.Endpoints[2])
	}
	stop := crowd.publish(t, 150*time.Millisecond)
	crowd.progress(t)

	for _, victim := range []*rig.Process{c.Edges[0], c.Cores[c.Leader(t)], c.Edges[1]} {
		victim.Kill()
		crowd.progress(t)
		rig.Launch(t, victim)
	}

	crowd.await(t, "are in eu", func(m *phoneMember) bool { return m.region == "eu" })
	for i := range viewers {
		l.AddMember(t, fmt.Sprint("go-", i), l.Rooms[i%2], 0)
	}
	crowd.progress(t)
	beforeDrill := len(l.History.Events())

	// The drill outlasts both waits below, so the clients cannot pass by waiting for its end.
	c.MustCall(t, "start a drill", func(ctx context.Context, core rpc.OperatorClient) error {
		res, err := core.StartDrill(ctx, &rpc.PutDrill{Drill: &rpc.Drill{Part: rpc.PartRegion, Name: "eu", ForMs: 120_000}})
		return cmp.Or(err, res.Err())
	})
	crowd.await(t, "move to us", func(m *phoneMember) bool { return m.region == "us" })
	crowd.progress(t)
	stop()
	crowd.finish(t)

	events := l.History.Events()
	t.Logf("the longest time without a message in the drill: %v with this SDK, %v with Go's",
		longestSilence(events, beforeDrill, "phone-"), longestSilence(events, beforeDrill, "go-"))
}

// longestSilence returns the longest pause between two deliveries to a client whose name has the prefix.
// Only pauses that end at events[from] or later count.
func longestSilence(events []history.Event, from int, prefix string) time.Duration {
	var longest int64
	lastDelivery := map[string]int64{}
	for i, e := range events {
		if e.Kind != history.Deliver || !strings.HasPrefix(e.Client, prefix) {
			continue
		}

		if last, ok := lastDelivery[e.Client]; ok && i >= from {
			longest = max(longest, e.At-last)
		}
		lastDelivery[e.Client] = e.At
	}
	return time.Duration(longest).Round(time.Millisecond)
}
