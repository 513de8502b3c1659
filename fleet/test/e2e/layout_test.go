package e2e

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/client"
)

// awaitLayout waits until all placements are as they were set.
func awaitLayout(t testing.TB, c *rig.Cluster, timeout time.Duration) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	rig.Eventually(t, ctx, "the placements", func() error { return c.CheckLayout(ctx) })
}

// fillInChunks publishes 100 B to each of many rooms, some times over. A connection may publish to 256 rooms.
func fillInChunks(t testing.TB, c *rig.Cluster, rooms, times int) {
	t.Helper()
	const chunk = 200
	var running errgroup.Group
	running.SetLimit(10)
	for first := 0; first < rooms*times; first += chunk {
		running.Go(func() error {
			conn, err := c.Dial(t.Context(), fmt.Sprint("user-", first), c.Endpoints[1])
			if err != nil {
				return err
			}
			defer conn.Close()
			var publishing errgroup.Group
			for n := first; n < first+chunk; n++ {
				publishing.Go(func() error {
					text := fmt.Sprintf("%024d %024d %024d %025d", n, rand.Int64(), rand.Int64(), rand.Int64())
					_, err := conn.Publish(t.Context(), fmt.Sprint("room-", n%rooms), client.Message{Text: text})
					return err
				})
			}
			return publishing.Wait()
		})
	}
	succeed(t, running.Wait())
}
