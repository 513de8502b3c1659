package edgenode

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net/http"
	"testing"
	"time"

	"github.com/barrage-im/barrage/edge-node/session"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/certs"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/transport"
	"github.com/barrage-im/barrage/protocol/wire"
)

// An edge that loses core becomes not ready, and then packets of its QUIC clients are
// sent to other edges. So it asks these clients to move before that. Clients over TCP
// are not asked if no other edge offers TCP. That the request comes within session.LostGrace is tested in
// package session, in virtual time.
func TestQUICClientsMoveBeforeTheirPacketsDo(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	core := startCore(t)
	cert, key, roots := certs.WriteSelfSigned(t, t.TempDir())
	e := startEdge(t, core, func(c *Config) {
		c.Listen = Listen{HTTP: "127.0.0.1:0", TCP: "127.0.0.1:0", QUIC: "127.0.0.1:0", Cert: cert, Key: key}
	})
	core.PutEdge(&rpc.Edge{Incarnation: 7, Name: "edge-2", Region: "eu", Endpoints: endpoints(e, "quic")}) // behind the same balancer
	await.True(t, "the other edge is known", func() bool { return len(e.router.OtherEndpoints(true)) == 1 })
	tcp := enter(t, e, "tcp", "ann")
	quic := dialURL(t, endpoints(e, "quic")[0], transport.DialOptions{TLS: &tls.Config{RootCAs: roots}})
	quic.call(connect("anonymous:bob"))

	core.Stop()
	await.True(t, "the edge has noticed that core is lost", func() bool { return e.Ready() != nil })
	await.True(t, "the edge is not ready", func() bool {
		before := e.core.Service().Lost
		draining := errors.Is(e.Ready(), ops.ErrDraining)
		if after := e.core.Service().Lost; draining && before >= session.LostGrace || !draining && after < session.LostGrace {
			t.Fatalf("%v after core was lost, the edge counts as draining: %t", after, draining)
		}
		return !draining
	})
	hint := quic.wait("reconnect", isReconnect).GetReconnect()
	if hint.GetWaitMinMs() == 0 || len(hint.GetEndpoints()) != 1 {
		t.Errorf("asked with %v", hint)
	}
	if f := tcp.call(ping()); f.GetPong() == nil {
		t.Errorf("ping over TCP: %v", f)
	}
	if list := tcp.received(isReconnect); len(list) > 0 {
		t.Errorf("a client over TCP was asked to move: %v", list)
	}
}

// UDP may be blocked in the network of a client that has come over TCP.
func TestCloseFramesOfferUDPOnlyToClientsOverUDP(t *testing.T) {
	t.Parallel()
	core := startCore(t)
	cert, key, roots := certs.WriteSelfSigned(t, t.TempDir())
	e := startEdge(t, core, func(c *Config) {
		c.Listen = Listen{HTTP: "127.0.0.1:0", TCP: "127.0.0.1:0", QUIC: "127.0.0.1:0", Cert: cert, Key: key}
		c.Limits.MaxConnections = 1
	})
	core.PutEdge(&rpc.Edge{Incarnation: 7, Name: "edge-2", Region: "eu", Endpoints: []string{"quic://other.example", "tcp://other.example:1"}})
	await.True(t, "the other edge is known", func() bool { return len(e.router.OtherEndpoints(true)) == 2 })
	enter(t, e, "tcp", "ann")
	for scheme, want := range map[string]int{"tcp": 1, "quic": 2} {
		c := dialURL(t, endpoints(e, scheme)[0], transport.DialOptions{TLS: &tls.Config{RootCAs: roots}})
		f := c.wait("the close frame", func(f *wire.ServerFrame) bool { return f.GetClose() != nil })
		if got := f.GetClose().GetReconnect().GetEndpoints(); len(got) != want {
			t.Errorf("a client over %s is offered %v", scheme, got)
		}
	}
}

// While an edge drains, Kubernetes must still send it the packets of its QUIC clients.
// Other load balancers must send it no new clients.
func TestDrainingEdgeIsReadyForKubernetes(t *testing.T) {
	skipIfShort(t, "waits for timers")
	t.Parallel()
	core := startCore(t)
	status, err := ops.Start(ops.Config{Listen: "127.0.0.1:0"}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = status.Close() }()
	cfg := Default()
	cfg.Core, cfg.Anonymous, cfg.Listen, cfg.Drain = []string{core.Address()}, true, Listen{TCP: "127.0.0.1:0"}, time.Hour
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	ended := make(chan error, 1)
	go func() { ended <- serve(ctx, cfg, Options{Plaintext: true}, status, nil) }()
	request := func(path string) int {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+status.Addr().String()+path, nil)
		if err != nil {
			t.Fatal(err)
		}
		res, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		_ = res.Body.Close()
		return res.StatusCode
	}
	await.True(t, "the edge is ready", func() bool { return request("/readyz") == http.StatusOK })
	var urls []string
	await.True(t, "core has the edge's URLs", func() bool { urls = core.Endpoints(); return len(urls) > 0 })
	conn, err := transport.Dial(t.Context(), urls[0], transport.DialOptions{})
	if err != nil {
		t.Fatal(err)
	}
	stop()
	await.True(t, "the edge drains", func() bool { return request("/readyz") == http.StatusServiceUnavailable })
	if code := request("/readyz?draining=ok"); code != http.StatusOK {
		t.Errorf("/readyz?draining=ok answered %d", code)
	}
	_ = conn.Close() // the last client
	if err := <-ended; err != nil {
		t.Error(err)
	}
}

// A Kubernetes Service has no fallback if no pod is ready.
func TestEdgeWithoutQuorumStaysInService(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	core := startCore(t)
	core.Member("test", "a", "a", "b", "c")
	e := startEdge(t, core, func(c *Config) { c.Listen = Listen{TCP: "127.0.0.1:0"} })
	core.Problems(1)
	await.True(t, "the grace period is over", func() bool { return e.core.Service().Lost > session.LostGrace })
	if err := e.Ready(); !errors.Is(err, ops.ErrDraining) {
		t.Errorf("readiness %v, want a problem that draining=ok tolerates", err)
	}
}
