package upstream

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/protocol/peer/dialer"
	"github.com/barrage-im/barrage/protocol/peer/outage"
	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	drillCheckEvery   = 250 * time.Millisecond
	drillCheckTimeout = 2 * time.Second
)

// SuperviseDrill returns when any core node says that a drill has ended, or when ctx ends: see outage.Process. dial
// must not be affected by the drill. Silence does not end the drill, because the only nodes that this edge can reach
// may be off the network themselves. They are back as soon as the drill is aborted.
func (c *Client) SuperviseDrill(ctx context.Context, dial dialer.Dial, d *rpc.Drill, confirm func()) {
	if c.ControlTime() < d.GetBeginsMs() { // it was committed a moment ago
		confirm()
	}

	ctx, end := context.WithCancel(ctx)
	defer end()
	var asking sync.WaitGroup
	for _, node := range c.nodes() {
		conn, err := c.dial(node, dial)
		if err != nil {
			continue // the node counts as silent
		}
		asking.Go(func() {
			defer func() { _ = conn.Close() }()
			awaitDrillEnd(ctx, rpc.NewDrillsClient(conn), d, confirm)
			end()
		})
	}

	<-ctx.Done()
	asking.Wait()
}

// awaitDrillEnd keeps asking one node, until it says that the drill has ended or ctx ends.
func awaitDrillEnd(ctx context.Context, node rpc.DrillsClient, d *rpc.Drill, confirm func()) {
	for ctx.Err() == nil {
		checkCtx, cancel := context.WithTimeout(ctx, drillCheckTimeout)
		state, err := node.Check(checkCtx, &rpc.StatusRequest{})
		cancel()
		if outage.EndedAt(state, d) {
			return
		}

		// A node of 0.5.0 aborts no drill.
		if err == nil || status.Code(err) == codes.Unimplemented {
			confirm()
		}
		sleep(ctx, drillCheckEvery)
	}
}
