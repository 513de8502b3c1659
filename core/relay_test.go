package core_test

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// After a restart, the other nodes reconnect one by one, each at the end of its backoff.
func TestStatusDoesNotBlameLinkForBackoff(t *testing.T) {
	c := startCluster(t, 3)
	asked := c.nodes[0]
	far := c.nodes[2]
	farAddress := far.cfg.Advertise

	var refusing atomic.Bool
	refusing.Store(true)
	asked.dial = func(ctx context.Context, address string) (net.Conn, error) {
		if address == farAddress && refusing.Load() {
			return nil, errors.New("connection refused")
		}
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	}
	asked.kill(t)
	c.start(asked)

	operator := c.operator(asked)
	eventually(t, "the status names the broken link", func() bool {
		status, _ := operator.ClusterStatus(t.Context(), &rpc.StatusRequest{})
		return len(status.GetRelayed()) == 1
	})

	refusing.Store(false)
	status, err := operator.ClusterStatus(t.Context(), &rpc.StatusRequest{})
	if err != nil {
		t.Fatal(err)
	}
	mustEqual(t, "bad links", len(status.GetRelayed()), 0)
	mustEqual(t, "unreachable nodes", len(status.GetUnreachable()), 0)
	mustEqual(t, "nodes", len(status.GetNodes()), 3)
}
