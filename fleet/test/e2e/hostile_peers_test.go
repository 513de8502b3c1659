package e2e

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding/gzip"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

const alpnRaft = "barrage-raft/2"

// A core node refuses and counts peers that do not authenticate, or that make calls which their
// role does not allow. The room keeps working.
func TestHostilePeers(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	g := startTarget(t)
	generous(t, g)
	core := g.Cores[0]
	everybody := g.startBystander(t)
	release := checkMemoryLimit(t, core)
	own := func(role pki.Role, name string, alpn ...string) *tls.Config {
		return rig.Issue(t, g.CA, role, name, "").ClientConfig(pki.Core, alpn...)
	}
	change := func(c *tls.Config, f func(*tls.Config)) *tls.Config { f(c); return c }
	foreign, err := pki.NewCA("e2e", time.Now()) // the same name, another key
	if err != nil {
		t.Fatal(err)
	}
	other, err := pki.NewCA("elsewhere", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	trusting := func(c *tls.Config) { c.InsecureSkipVerify, c.VerifyConnection = true, nil }
	var named string // Raft, with the cluster's id
	g.MustCall(t, "learn the cluster's id", func(ctx context.Context, op rpc.OperatorClient) error {
		st, err := op.GetNode(ctx, &rpc.StatusRequest{})
		named = "barrage-raft/3 " + st.GetCluster()
		return err
	})
	strangers := []struct {
		name   string
		config *tls.Config // nil: no TLS
		send   string
		reason string // of the refusal; empty: refused after the handshake
	}{
		{"random bytes", nil, random(), "handshake"},
		{"HTTP", nil, "GET /metrics HTTP/1.1\r\nHost: x\r\n\r\n", "handshake"},
		{"TLS 1.1", change(own(pki.Edge, "e1", "h2"), func(c *tls.Config) { c.MinVersion, c.MaxVersion = tls.VersionTLS10, tls.VersionTLS11 }), "", "handshake"},
		{"TLS 1.2", change(own(pki.Edge, "e1", "h2"), func(c *tls.Config) { c.MinVersion, c.MaxVersion = tls.VersionTLS12, tls.VersionTLS12 }), "", "handshake"},
		{"no certificate", &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h2"}}, "", "handshake"},
		{"a foreign certificate", change(rig.Issue(t, foreign, pki.Core, "c1", "").ClientConfig(pki.Core, "h2"), trusting), "", "handshake"},
		{"a certificate of another cluster", change(rig.Issue(t, other, pki.Core, "c1", "").ClientConfig(pki.Core, "h2"), trusting), "", "handshake"},
		{"a foreign certificate that speaks raft", change(rig.Issue(t, foreign, pki.Core, "c2", "").ClientConfig(pki.Core, alpnRaft), trusting), "\x01\x00", "handshake"},
		{"an edge that speaks raft", own(pki.Edge, "e1", alpnRaft), "\x01\x00", "role"},
		{"an operator that speaks raft", own(pki.Operator, "op", alpnRaft), "\x01\x00", "role"},
		{"no protocol", own(pki.Edge, "e1"), "x", "protocol"},
		{"raft that names no cluster", own(pki.Core, "c1", alpnRaft), "\x01\x02c1", "unnamed_cluster"},
		{"raft of an unknown shard", own(pki.Core, "c9", named), "\xff\xff\x03", ""},
		{"raft for another node", own(pki.Core, "c9", named), "\x01\x02c2", ""},
		{"raft that is none", own(pki.Core, "c9", named), "\x01\x02c1" + random(), ""},
		{"HTTP inside raft", own(pki.Core, "c9", named), "\x01\x02c1GET / HTTP/1.1\r\n\r\n", ""},
		{"noise inside HTTP/2", own(pki.Edge, "e1", "h2"), random(), ""},
	}
	refused := func(reason string) float64 {
		return metric(t, core, fmt.Sprintf(`barrage_core_connections_refused_total{reason=%q}`, reason))
	}
	for _, s := range strangers {
		t.Run(s.name, func(t *testing.T) {
			before := refused(s.reason)
			raw := dialSocket(t, g.Addresses[0])
			var conn io.ReadWriter = raw
			if s.config != nil {
				conn = tls.Client(raw, s.config)
			}
			_, _ = io.WriteString(conn, s.send) // it may be closed already
			if back, err := io.ReadAll(io.LimitReader(conn, 64<<10)); err != nil && strings.Contains(err.Error(), "timeout") {
				t.Fatalf("the connection stays open: %v, %q", err, back)
			}
			// The connection is closed before it is counted.
			await.True(t, "it is counted as "+s.reason, func() bool { return s.reason == "" || refused(s.reason) > before })
		})
	}
	t.Run("silence", func(t *testing.T) {
		var all []*socket
		for range 40 {
			all = append(all, dialSocket(t, g.Addresses[0]))
		}
		if err := g.Call(t.Context(), func(ctx context.Context, op rpc.OperatorClient) error {
			_, err := op.ClusterStatus(ctx, &rpc.StatusRequest{})
			return err
		}); err != nil {
			t.Errorf("an operator while they wait: %v", err)
		}
		for _, s := range all {
			if back := s.all(); back != "" {
				t.Errorf("answered %q", back)
			}
		}
	})
	t.Run("calls", func(t *testing.T) { badCalls(t, g, own(pki.Edge, "e1", "h2")) })
	release(60)
	everybody.end(t)
	log := core.Tail(1_000_000)
	if strings.Contains(log, "panic") {
		t.Error("the log of the core contains a panic")
	}
}

func random() string {
	b := make([]byte, 4096)
	_, _ = rand.Read(b) // never fails
	return string(b)
}

// badCalls makes bad calls with a valid certificate.
func badCalls(t *testing.T, g *target, config *tls.Config) {
	conn, err := rig.DialCore(g.Addresses[0], config)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	core := rpc.NewCoreClient(conn)
	large := &rpc.HeadRequest{Room: strings.Repeat("x", 64<<20)}
	for name, c := range map[string]struct {
		call func() error
		want []codes.Code
	}{
		"a compressed bomb": {func() error {
			_, err := core.Head(t.Context(), large, grpc.UseCompressor(gzip.Name))
			return err
		}, []codes.Code{codes.Unimplemented, codes.ResourceExhausted}},
		"64 MiB": {func() error {
			_, err := core.Head(t.Context(), large)
			return err
		}, []codes.Code{codes.ResourceExhausted}},
		"an operator's call": {func() error {
			_, err := rpc.NewOperatorClient(conn).ClusterStatus(t.Context(), &rpc.StatusRequest{})
			return err
		}, []codes.Code{codes.PermissionDenied}},
		"a peer's call": {func() error {
			_, err := rpc.NewPeerClient(conn).Status(t.Context(), &rpc.StatusRequest{})
			return err
		}, []codes.Code{codes.PermissionDenied}},
		"reflection": {func() error {
			return conn.Invoke(t.Context(), "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo", &rpc.StatusRequest{}, &rpc.StatusRequest{})
		}, []codes.Code{codes.Unimplemented, codes.PermissionDenied}},
	} {
		if err := c.call(); !slices.Contains(c.want, status.Code(err)) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if denied := metric(t, g.Cores[0], "barrage_core_calls_denied_total"); denied < 2 {
		t.Errorf("%v calls counted as denied", denied)
	}
}
