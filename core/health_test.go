package core_test

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// attachIf attaches an edge that accepts maxProblems, and returns the first response.
func (c *cluster) attachIf(n *node, incarnation uint64, maxProblems *uint32) (rpc.Core_AttachClient, *rpc.Welcome, error) {
	c.t.Helper()
	stream, err := rpc.NewCoreClient(c.dial(n, pki.Edge, "edge")).Attach(c.t.Context(), grpc.WaitForReady(true))
	if err != nil {
		c.t.Fatal(err)
	}
	_ = stream.Send(&rpc.AttachRequest{MostProblems: maxProblems, Frame: &rpc.AttachRequest_Hello{Hello: &rpc.Edge{ // Recv has the error
		Incarnation: incarnation, Name: "edge", Region: "r1", Level: rpc.Level,
	}}})
	m, err := stream.Recv()
	return stream, m.GetWelcome(), err
}

// awaitProblems reads an attach until the node reports problems with so many shards.
func awaitProblems(t *testing.T, stream rpc.Core_AttachClient, want int) {
	t.Helper()
	await.True(t, "the node reports its health", func() bool {
		m, err := stream.Recv() // returns at every beat
		if err != nil {
			t.Fatal(err)
		}
		return m.GetHealth() != nil && len(m.GetHealth().GetProblems()) == want
	})
}

func TestNodeWithoutLeaderTellsItsEdges(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startCluster(t, 2)
	n, other := c.nodes[0], c.nodes[1]
	stream, _, err := c.attachIf(n, 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	own, stray := c.feed(n, 1), c.feed(n, 2)
	other.kill(t)
	awaitProblems(t, stream, roomShards+1)

	refused, _, err := c.attachIf(n, 1, proto.Uint32(roomShards))
	if err == nil {
		t.Error("an edge that wants a better node was admitted")
	}
	refusedBy := refused.Trailer().Get(rpc.UnhealthyKey)
	mustEqual(t, "number of nodes in the trailer", len(refusedBy), 1)
	mustEqual(t, "node in the trailer", refusedBy[0], n.cfg.Node)
	if _, welcome, err := c.attachIf(n, 3, nil); err != nil || len(welcome.GetHealth().GetProblems()) != roomShards+1 {
		t.Errorf("an edge that takes any node got %v, %v", welcome.GetHealth(), err)
	}
	await.True(t, "the feed of an edge that is attached elsewhere ends", func() bool { return len(stray.ended) > 0 })
	if len(own.ended) > 0 {
		t.Errorf("the feed of an attached edge has ended: %v", <-own.ended)
	}

	c.start(other)
	awaitProblems(t, stream, 0) // the refused attach has not ended this one
}

func TestRemovedNodeSaysSoAndSendsItsEdgesAway(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	n := c.nodes[2]
	e, f := c.attach(n, 1, 1), c.feed(n, 1)
	c.command(c.nodes[0], "remove", n.cfg.Node)
	await.True(t, "the edge's streams end", func() bool { return len(e.ended) > 0 && len(f.ended) > 0 })
	_, _, refusal := c.attachIf(n, 2, nil)
	for what, err := range map[string]error{"Ready": n.Ready(), "the attach": <-e.ended, "the feed": <-f.ended, "a new attach": refusal} {
		if err == nil || !strings.Contains(err.Error(), "removed") {
			t.Errorf("%s: %v", what, err)
		}
	}
}

// A node that starts with an empty directory replaces its old ID shard by shard. If it gets its directory back in
// the middle, the control state still has the old ID.
func TestNodeThatWasHalfRemovedSaysSo(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	n := c.nodes[2]
	n.kill(t)
	ctx := metadata.AppendToOutgoingContext(t.Context(), "barrage-forwarded", "1") // each node changes only the shards that it leads
	await.True(t, "shard 1 has dropped the node", func() bool {
		for _, other := range c.nodes[:2] {
			_, _ = rpc.NewOperatorClient(c.dial(other, pki.Core, other.cfg.Node)).DropNode(ctx, &rpc.RemoveNode{Id: n.cfg.Node})
		}
		st, _ := rpc.NewPeerClient(c.dial(c.nodes[0], pki.Core, c.nodes[1].cfg.Node)).Status(ctx, &rpc.StatusRequest{})
		return slices.ContainsFunc(st.GetShards(), func(sh *rpc.ShardStatus) bool { return sh.GetShard() == 1 && len(sh.GetVoters()) == 2 })
	})
	c.start(n)
	await.True(t, "the node says that it was removed", func() bool { return strings.Contains(fmt.Sprint(n.Ready()), "was removed") })
}

// Leaders dial their followers, so Raft does not notice that the other direction is blocked.
func TestNodeThatCannotConnectToLeaderIsNotReady(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startSteadyCluster(t, 3)
	n := c.follows(1)
	n.kill(t)
	var mu sync.Mutex // guards blocked and conns
	var blocked bool
	var conns []net.Conn
	block := func(on bool) {
		mu.Lock()
		defer mu.Unlock()
		blocked = on
		if on {
			for _, conn := range conns {
				_ = conn.Close()
			}
		}
	}
	var err error
	n.Core, err = core.Start(t.Context(), n.cfg, core.Options{
		Credentials: c.credentials(pki.Core, n.cfg.Node),
		Dial: func(ctx context.Context, address string) (net.Conn, error) {
			mu.Lock()
			defer mu.Unlock()
			if blocked {
				return nil, net.ErrClosed
			}
			conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", address)
			if err == nil {
				conns = append(conns, conn)
			}
			return conn, err
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	c.ready(n)
	block(true)
	c.attach(n, 1, 1).publish("lobby", "ann", "k", "hello")
	await.True(t, "the node says why it is not ready", func() bool {
		err := n.Ready()
		return err != nil && strings.Contains(err.Error(), "requests to the shard's leader get no response")
	})
	block(false)
	c.ready(n)
}
