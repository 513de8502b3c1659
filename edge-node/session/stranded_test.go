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

// After LostGrace, the packets of a QUIC client may be sent to another edge. The client
// must have been asked to move by then, but not for a short loss of core.
func TestQUICClientsAreAskedToMoveWithinTheGrace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := slog.New(slog.DiscardHandler)
		core, server, ln := coretest.New(), grpc.NewServer(), bufconn.Listen(1<<16)
		core.PutEdge(&rpc.Edge{Incarnation: 7, Name: "edge-2", Endpoints: []string{"quic://other.example"}})
		rpc.RegisterCoreServer(server, core)
		go func() { _ = server.Serve(ln) }()
		defer server.Stop()
		link, err := upstream.Start(upstream.Config{
			Nodes: []string{"core:1"}, Edge: "edge-1",
			Dial: func(ctx context.Context, _ string) (net.Conn, error) { return ln.DialContext(ctx) },
		}, log, nil)
		if err != nil {
			t.Fatal(err)
		}
		defer link.Close()
		rooms, err := hub.New(hub.Config{}, link, log, nil)
		if err != nil {
			t.Fatal(err)
		}
		defer rooms.Close()
		s, err := New(Default(), link, rooms, verifier(anybody), log, nil)
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		time.Sleep(time.Second)
		if !link.Connected() {
			t.Fatal("the edge has not connected to core")
		}
		tcp, _ := enter(t, s, "ann")
		quic := &quicConn{}
		s.Accept(quic).OnFrame(frame(1, "bob"))
		asked := func(c *conn) bool {
			synctest.Wait()
			return slices.ContainsFunc(c.take(t), func(f *wire.ServerFrame) bool { return f.GetReconnect() != nil })
		}

		server.Stop()
		time.Sleep(lostAfter - time.Millisecond)
		if asked(&quic.conn) {
			t.Errorf("the QUIC client was asked to move before core was lost for %v", lostAfter)
		}
		time.Sleep(LostGrace - lostAfter)
		if !asked(&quic.conn) {
			t.Errorf("the QUIC client was not asked to move within %v", LostGrace)
		}
		if asked(tcp) {
			t.Error("the TCP client was asked to move")
		}
	})
}
