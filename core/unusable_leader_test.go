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

// A narrowConn loses a write that needs a full packet, if its path is broken. As with TCP, all later writes wait behind it.
type narrowConn struct {
	net.Conn
	broken func() bool
	stuck  atomic.Bool
}

func (c *narrowConn) Write(p []byte) (int, error) {
	if len(p) > 1400 && c.broken() {
		c.stuck.Store(true)
	}
	if c.stuck.Load() {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

func TestUnusableLeaderIsReplaced(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startSteadyCluster(t, 3)

	var brokenAddress atomic.Value
	for _, n := range c.nodes {
		n.dial = func(ctx context.Context, address string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
			if err != nil {
				return nil, err
			}
			return &narrowConn{Conn: conn, broken: func() bool { return brokenAddress.Load() == address }}, nil
		}
	}
	c.restart(c.nodes...)

	// Only one follower has anything to send. The leader's heartbeats and the followers' probes are small, and still pass.
	leader, follower := c.roles(1)
	edge := c.attach(follower, 1, 1)
	edge.publish("lobby", "ann", "small", "hello")
	edge.published()
	brokenAddress.Store(leader.cfg.Advertise)
	edge.publish("lobby", "ann", "large", strings.Repeat("x", 2000))

	// The operator's request is caught in the same fault. It gets a result all the same, at worst the name of the leader.
	operator := c.operator(follower)
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	if _, err := operator.TransferLeader(ctx, &rpc.TransferLeaderRequest{Shard: 1}); err != nil {
		t.Errorf("the transfer got %v instead of a result", err)
	}

	await.True(t, "another node leads the rooms and control", func() bool { return c.leads(1) != leader && c.leads(0) != leader })
	results := edge.published()
	mustEqual(t, "seq of the large message", results[len(results)-1].GetSeq(), 2)

	await.True(t, "the status names the node", func() bool {
		status, err := operator.ClusterStatus(t.Context(), &rpc.StatusRequest{})
		return err == nil && slices.ContainsFunc(problem.List(status, time.Now()), func(item problem.Item) bool {
			return item.Kind == problem.CoreNodeSlow && item.Source == "core node "+leader.cfg.Node && strings.Contains(item.Cause, "cannot use it")
		})
	})
}
