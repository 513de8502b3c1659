package session

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/barrage-im/barrage/edge-node/coretest"
	"github.com/barrage-im/barrage/edge-node/heartbeat/monitor"
	"github.com/barrage-im/barrage/edge-node/upstream"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// expectAnswer connects a client, and compares what the edge sends at once. It returns the resume token.
func expectAnswer(t *testing.T, s *Server, connect *wire.Connect, want string) (resumeToken string) {
	t.Helper()
	c := &conn{}
	handler := s.Accept(c)
	defer handler.OnClose(nil)
	connect.Token = "ann"
	handler.OnFrame(payloadOf(&wire.ClientFrame{Id: 1, Command: &wire.ClientFrame_Connect{Connect: connect}}))
	synctest.Wait()

	var got string
	if c.code == protocol.CloseCutOff {
		got = "refused"
	}
	for _, f := range c.take(t) {
		if f.GetConnected() != nil {
			got += "served"
			resumeToken = f.GetConnected().GetResume()
		}
		if f.GetConnected().GetCutOff() {
			got += ", disconnected"
		}
		if f.GetReconnect() != nil {
			got += ", sent on"
		}
	}

	if got != want {
		t.Errorf("connect {%v}: got %q, want %q", connect, got, want)
	}
	return resumeToken
}

// leaderlessEdge starts an edge that reaches only the first of the core nodes, which has no leader.
func leaderlessEdge(t *testing.T, nodes ...string) (*Server, *coretest.Core) {
	t.Helper()
	core := coretest.New()
	core.Member("test", nodes[0], nodes...)
	core.PutEdge(&rpc.Edge{Incarnation: 7, Name: "edge-2", Endpoints: []string{"tcp://other.example:1"}})
	s, _ := behindFake(t, core)

	core.Problems(1)
	time.Sleep(LostGrace)
	return s, core
}

func TestDisconnectedEdgeSaysSoAtConnect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, core := leaderlessEdge(t, "a", "b", "c")
		for range 2 {
			expectAnswer(t, s, &wire.Connect{IfCutOff: protocol.RefuseIfCutOff, Resume: "elsewhere"}, "refused")
			expectAnswer(t, s, &wire.Connect{IfCutOff: protocol.AcceptIfCutOff, Resume: "elsewhere"}, "served, disconnected, sent on")
		}
		expectAnswer(t, s, &wire.Connect{Heartbeat: &wire.HeartbeatHello{TrialMs: 60_000}}, "served, disconnected")

		core.Problems()
		time.Sleep(LostGrace)
		expectAnswer(t, s, &wire.Connect{IfCutOff: protocol.RefuseIfCutOff}, "served")
	})
}

func TestDisconnectedEdgeServesOlderClientsThatComeBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := leaderlessEdge(t, "a", "b", "c")
		for range 100 { // there is no rate limit
			resumeToken := expectAnswer(t, s, &wire.Connect{}, "served, disconnected, sent on")
			expectAnswer(t, s, &wire.Connect{Resume: resumeToken}, "served, disconnected")
		}

		expectAnswer(t, s, &wire.Connect{Resume: "elsewhere"}, "refused")
		expectAnswer(t, s, &wire.Connect{Resume: "elsewhere"}, "served, disconnected")
	})
}

func TestEdgeIsNotDisconnectedIfNoEdgeIsServed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := leaderlessEdge(t, "a")
		expectAnswer(t, s, &wire.Connect{IfCutOff: protocol.RefuseIfCutOff}, "served")
		expectAnswer(t, s, &wire.Connect{}, "served")
	})
}

func TestEdgeThatStartsDuringOutageIsDisconnected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		unreachable := func(context.Context, string) (net.Conn, error) { return nil, net.ErrClosed }
		link, err := upstream.Start(upstream.Config{Nodes: []string{"a:1"}, Edge: "edge-1", Dial: unreachable}, slog.New(slog.DiscardHandler), nil)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(link.Close)
		s := startServer(t, Default(), monitor.Default(), Options{Core: link, Verifier: verifier(anybody)})

		time.Sleep(time.Second)
		expectAnswer(t, s, &wire.Connect{IfCutOff: protocol.RefuseIfCutOff}, "refused")
		expectAnswer(t, s, &wire.Connect{}, "served")

		time.Sleep(lostAfter)
		expectAnswer(t, s, &wire.Connect{}, "served, disconnected, sent on")
	})
}

func TestRefusedClientsAreForgottenAndBounded(t *testing.T) {
	var refused refusedClients
	now := time.Now()
	refused.add("ann", now)
	if refused.add("ann", now.Add(returnWindow)) {
		t.Error("a client that came back within the window was refused again")
	}

	now = now.Add(5 * time.Minute)
	if !refused.add("ann", now) {
		t.Error("a client's next attempt to return home was not refused")
	}

	for i := range maxRefusedClients {
		refused.add(fmt.Sprint(i), now)
	}
	if refused.add("ben", now) {
		t.Error("a client was refused although there is no space to remember it")
	}
}
