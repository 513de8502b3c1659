package core_test

import (
	"context"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/cluster/problem"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// A stutteringConn delays every fourth write, as retransmissions would.
type stutteringConn struct {
	net.Conn
	writes atomic.Int64
	done   <-chan struct{} // ends the delays, so that no write outlives the test
}

func (c *stutteringConn) Write(p []byte) (int, error) {
	if c.writes.Add(1)%4 == 0 {
		select {
		case <-time.After(quickHeartbeat * 2):
		case <-c.done:
		}
	}
	return c.Conn.Write(p)
}

func TestSlowNodeIsNamedAndAttractsNoEdges(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startCluster(t, 3)
	slow := c.nodes[2]
	slow.dial = func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
		if err != nil {
			return nil, err
		}
		return &stutteringConn{Conn: conn, done: t.Context().Done()}, nil
	}
	c.restart(slow)

	await.True(t, "an edge that looks for a better node is refused", func() bool {
		_, _, err := c.attachIf(slow, 1, new(uint32(0)))
		return err != nil && strings.Contains(err.Error(), "slower than the others")
	})
	await.Success(t, "an edge that takes any node is admitted", func() error {
		_, _, err := c.attachIf(slow, 2, nil)
		return err
	})

	operator := c.operator(c.nodes[0])
	await.True(t, "the status names the node", func() bool {
		status, err := operator.ClusterStatus(t.Context(), &rpc.StatusRequest{})
		return err == nil && slices.ContainsFunc(problem.List(status, time.Now()), func(item problem.Item) bool {
			return item.Kind == problem.CoreNodeSlow && item.Source == "core node n3" && item.Region == "r3"
		})
	})
}
