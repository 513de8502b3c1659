package session

import (
	"context"
	"log/slog"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/test/bufconn"

	"github.com/barrage-im/barrage/edge-node/coretest"
	"github.com/barrage-im/barrage/edge-node/heartbeat/monitor"
	"github.com/barrage-im/barrage/edge-node/hub"
	"github.com/barrage-im/barrage/edge-node/upstream"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/transport"
	"github.com/barrage-im/barrage/protocol/wire"
)

// quicConn is a conn that claims to be a QUIC connection.
type quicConn struct{ conn }

func (c *quicConn) Info() transport.Info {
	info := c.conn.Info()
	info.Transport = "quic"
	return info
}

// behindFake starts a server whose core is a fake in the same bubble. stop ends that core.
func behindFake(t *testing.T, core *coretest.Core) (s *Server, stop func()) {
	t.Helper()
	log := slog.New(slog.DiscardHandler)
	server, ln := grpc.NewServer(), bufconn.Listen(1<<16)
	rpc.RegisterCoreServer(server, core)
	go func() { _ = server.Serve(ln) }()
	t.Cleanup(server.Stop)
	link, err := upstream.Start(upstream.Config{
		Nodes: []string{"a:1"}, Edge: "edge-1",
		Dial: func(ctx context.Context, address string) (net.Conn, error) {
			if address != "a:1" {
				return nil, net.ErrClosed
			}
			return ln.DialContext(ctx)
		},
	}, log, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(link.Close)
	tails, err := hub.New(hub.Config{}, link, log, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(tails.Close)
	s = startServer(t, Default(), monitor.Default(), Options{Core: link, Hub: tails, Verifier: verifier(anybody)})
	time.Sleep(time.Second)
	if !link.Connected() {
		t.Fatal("the edge has not connected to core")
	}
	return s, server.Stop
}

// After LostGrace, the packets of a QUIC client may be sent to another edge. The client
// must have been asked to move by then, but not for a short loss of core.
func TestQUICClientsGetMoveRequestsWithinTheGrace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		core := coretest.New()
		core.PutEdge(&rpc.Edge{Incarnation: 7, Name: "edge-2", Endpoints: []string{"quic://other.example"}})
		s, stop := behindFake(t, core)
		tcp, _ := enter(t, s, "ann")
		quic := &quicConn{}
		s.Accept(quic).OnFrame(frame(1, "bob"))
		requested := func(c *conn) bool {
			synctest.Wait()
			return slices.ContainsFunc(c.take(t), func(f *wire.ServerFrame) bool { return f.GetReconnect() != nil })
		}

		stop()
		time.Sleep(lostAfter - time.Second - time.Millisecond) // core has been silent for a second already
		if requested(&quic.conn) {
			t.Errorf("the QUIC client was asked to move before core was lost for %v", lostAfter)
		}
		time.Sleep(LostGrace - lostAfter)
		if !requested(&quic.conn) {
			t.Errorf("the QUIC client was not asked to move within %v", LostGrace)
		}
		if requested(tcp) {
			t.Error("the TCP client was asked to move, although no other edge offers TCP")
		}
	})
}

func TestClientsGetMoveRequestsIfOtherEdgesMayBeServed(t *testing.T) {
	for name, c := range map[string]struct {
		nodes []string // the edge reaches only the first
		lost  bool     // or none
		want  int
	}{
		"a minority without a leader": {nodes: []string{"a", "b", "c"}, want: 1},
		"no node":                     {nodes: []string{"a", "b", "c"}, lost: true, want: 1},
		"no leader anywhere":          {nodes: []string{"a"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				core := coretest.New()
				core.Member("test", "a", c.nodes...)
				core.PutEdge(&rpc.Edge{Incarnation: 7, Name: "edge-2", Endpoints: []string{"tcp://other.example:1"}})
				s, stop := behindFake(t, core)
				tcp, _ := enter(t, s, "ann")
				core.Problems(1)
				if c.lost {
					stop()
				}
				for _, wait := range []time.Duration{5 * time.Second, repeatRequestAfter} {
					synctest.Sleep(wait)
					requested := slices.DeleteFunc(tcp.take(t), func(f *wire.ServerFrame) bool { return f.GetReconnect() == nil })
					if len(requested) != c.want {
						t.Fatalf("the client was asked %d times within %v, want %d", len(requested), wait, c.want)
					}
				}
			})
		})
	}
}

// If the whole region is disconnected from core, its edges would otherwise pass their clients around.
func TestDisconnectedEdgeNamesAnotherRegionFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		core := coretest.New()
		core.Member("test", "a", "a", "b", "c")
		core.PutEdge(&rpc.Edge{Incarnation: 7, Name: "edge-2", Endpoints: []string{"tcp://sibling:1", "ws://sibling"}})
		core.PutEdge(&rpc.Edge{Incarnation: 8, Name: "edge-3", Region: "us", Endpoints: []string{"quic://us", "tcp://us:1", "ws://us"}})
		s, _ := behindFake(t, core)
		tcp, _ := enter(t, s, "ann")
		core.Problems(1)
		synctest.Sleep(LostGrace)
		var urls []string
		for _, f := range tcp.take(t) {
			urls = append(urls, f.GetReconnect().GetEndpoints()...)
		}
		if len(urls) != 4 {
			t.Fatalf("urls: got %d, want 4: %+v", len(urls), urls)
		}
		if !slices.Contains(urls[:2], "tcp://us:1") {
			t.Errorf("urls[:2]: got %q, want it to contain %q", urls[:2], "tcp://us:1")
		}
		if !slices.Contains(urls[:2], "ws://us") {
			t.Errorf("urls[:2]: got %q, want it to contain %q", urls[:2], "ws://us")
		}
	})
}
