package core_test

import (
	"context"
	"net"
	"sync/atomic"
	"testing"

	"github.com/barrage-im/barrage/protocol/cluster/survey"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestStatusListsWorkingEdgeWithoutALease(t *testing.T) {
	c := startCluster(t, 3)
	last := c.nodes[0]
	c.nodes[1].kill(t)
	c.nodes[2].kill(t)

	// Without a quorum, this edge gets no lease.
	edge := c.attach(last, 7, 1)
	reports := rpc.NewActivityClient(c.dial(last, pki.Edge, "edge"))
	operator := c.operator(last)
	listsEdge := func() bool {
		if _, err := reports.Report(t.Context(), &rpc.EdgeActivity{Incarnation: 7}); err != nil {
			t.Fatal(err)
		}
		status, err := operator.ClusterStatus(t.Context(), &rpc.StatusRequest{})
		if err != nil {
			t.Fatal(err)
		}
		return len(status.GetState().GetEdges()) == 1
	}
	eventually(t, "the status lists the edge", listsEdge)

	if err := edge.stream.CloseSend(); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the status no longer lists the edge that has left", func() bool { return !listsEdge() })
}

func TestThirdNodeNamesLinkThatDropsLargePackets(t *testing.T) {
	c := startSteadyCluster(t, 3)
	near := c.nodes[0]
	third := c.nodes[1]
	farAddress := c.nodes[2].cfg.Advertise

	var dropping atomic.Bool
	near.dial = func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
		if err != nil || address != farAddress {
			return conn, err
		}
		return &narrowConn{Conn: conn, broken: dropping.Load}, nil
	}
	near.kill(t)
	c.start(near)
	c.ready(near)

	dropping.Store(true)
	operator := c.operator(third)
	eventually(t, "the status names the link, and no other", func() bool {
		status, _ := operator.ClusterStatus(t.Context(), &rpc.StatusRequest{})
		links := survey.BadLinks(status)
		return len(links) == 1 && links.Between(near.cfg.Node, c.nodes[2].cfg.Node)
	})
}
