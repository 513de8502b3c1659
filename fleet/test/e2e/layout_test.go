package e2e

import (
	"context"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// joinCore adds a core node to a running cluster.
func (c *cluster) joinCore(t *testing.T, region string) {
	t.Helper()
	name, address, ops := fmt.Sprint("c", len(c.cores)+1), freeAddress(t), freeAddress(t)
	_, tlsDir := c.issue(t, pki.Core, name)
	p := newProcess(t, name, barrage(t, ""), ops, "core", "--node", name, "--region", region, "--listen", address,
		"--data", filepath.Join(c.dir, name), "--tls", tlsDir, "--ops-listen", ops, "--join", strings.Join(c.addresses, ","))
	c.cores, c.addresses = append(c.cores, p), append(c.addresses, address)
	launch(t, p)
}

// awaitLayout waits until all placements are as they were set.
func (c *cluster) awaitLayout(t *testing.T, most time.Duration) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), most)
	defer cancel()
	eventually(t, ctx, "the placements", func() error {
		return c.ask(ctx, func(ctx context.Context, op rpc.OperatorClient) error {
			s, err := op.ClusterStatus(ctx, &rpc.StatusRequest{})
			for _, p := range s.GetState().GetPlacements() {
				if work := rpc.Work(s.GetState(), p.GetName()); work != nil {
					return fmt.Errorf("%v", work)
				}
			}
			return err
		})
	})
}

// fillInChunks publishes 100 B to each of many rooms, some times over. A connection may publish to 256 rooms.
func (c *cluster) fillInChunks(t *testing.T, rooms, times int) {
	t.Helper()
	const chunk = 200
	var running errgroup.Group
	running.SetLimit(10)
	for first := 0; first < rooms*times; first += chunk {
		running.Go(func() error {
			conn, err := c.dialAs(t.Context(), fmt.Sprint("user-", first), c.endpoints[1])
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
