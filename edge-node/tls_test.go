package edgenode

import (
	"crypto/tls"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barrage-im/barrage/protocol/testkit/certs"
	"github.com/barrage-im/barrage/protocol/transport"
)

func TestClientsComeInOverTLS(t *testing.T) {
	cert, key, roots := certs.WriteSelfSigned(t, t.TempDir())
	e := startEdge(t, startCore(t), func(c *Config) {
		c.Listen = Listen{HTTPS: "127.0.0.1:0", TCPS: "127.0.0.1:0", QUIC: "127.0.0.1:0", Cert: cert, Key: key}
	})
	urls := e.Endpoints()
	if len(urls) != 4 {
		t.Errorf("endpoints %v; want wss, tcps, quic and https", urls)
	}
	for _, url := range urls {
		c := dialURL(t, url, transport.DialOptions{TLS: &tls.Config{RootCAs: roots}})
		if c.call(connect("anonymous:ann")).GetConnected() == nil {
			t.Errorf("%s: not connected", url)
		}
		if f := c.call(publish("lobby", "k"+url[:5], "over TLS")); f.GetPublished() == nil {
			t.Errorf("%s: %v", url, f)
		}
	}
}

func TestExpiryOfThePublicCertificateIsExported(t *testing.T) {
	cert, key, _ := certs.WriteSelfSigned(t, t.TempDir())
	pair, err := tls.LoadX509KeyPair(cert, key)
	if err != nil {
		t.Fatal(err)
	}

	registry := prometheus.NewRegistry()
	startEdgeWithOptions(t, startCore(t), Options{Registry: registry}, func(c *Config) { c.Listen = Listen{TCPS: "127.0.0.1:0", Cert: cert, Key: key} })

	got := metric(t, registry, "barrage_public_certificate_expires_timestamp_seconds").GetGauge().GetValue()
	if want := pair.Leaf.NotAfter.Unix(); int64(got) != want {
		t.Errorf("got %.0f, want %d", got, want)
	}
}

func TestCertificateIsRenewedWithoutRestart(t *testing.T) {
	dir := t.TempDir()
	cert, key, _ := certs.WriteSelfSigned(t, dir)
	e := startEdge(t, startCore(t), func(c *Config) { c.Listen = Listen{TCPS: "127.0.0.1:0", Cert: cert, Key: key} })
	address := strings.TrimPrefix(e.Endpoints()[0], "tcps://")
	for renewal := range 3 {
		_, _, roots := certs.WriteSelfSigned(t, dir)
		e.Reload()
		conn, err := (&tls.Dialer{Config: &tls.Config{RootCAs: roots}}).DialContext(t.Context(), "tcp", address)
		if err != nil {
			t.Fatalf("after renewal %d: %v", renewal, err)
		}
		_ = conn.Close()
	}
}

func TestCertificateCoversFleet(t *testing.T) {
	for _, c := range []struct {
		certificate, edge string
		want              bool
	}{
		{"edge", "edge", true},
		{"edge", "edge-6b9c4-x2x7z", true},
		{"edge", "edges", false},
		{"edge", "other", false},
		{"edge-a", "edge", false},
	} {
		if got := covers(c.certificate, c.edge); got != c.want {
			t.Errorf("a certificate for %s, edge %s: %v", c.certificate, c.edge, got)
		}
	}
}
