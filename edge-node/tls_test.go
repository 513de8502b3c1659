package edgenode

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barrage-im/barrage/protocol/transport"
)

// writeCertificate writes a self-signed certificate for loopback.
func writeCertificate(t *testing.T, dir string, serial int64) (cert, key string, roots *x509.CertPool) {
	t.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(serial), NotAfter: time.Now().Add(time.Hour), IsCA: true, BasicConstraintsValid: true,
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	if err != nil {
		t.Fatal(err)
	}
	secret, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		t.Fatal(err)
	}
	cert, key = filepath.Join(dir, "tls.crt"), filepath.Join(dir, "tls.key")
	for path, block := range map[string]*pem.Block{cert: {Type: "CERTIFICATE", Bytes: der}, key: {Type: "PRIVATE KEY", Bytes: secret}} {
		if err := os.WriteFile(path, pem.EncodeToMemory(block), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	roots = x509.NewCertPool()
	parsed, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	roots.AddCert(parsed)
	return cert, key, roots
}

func TestClientsComeInOverTLS(t *testing.T) {
	cert, key, roots := writeCertificate(t, t.TempDir(), 1)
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
	cert, key, _ := writeCertificate(t, t.TempDir(), 1)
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
	cert, key, _ := writeCertificate(t, dir, 1)
	e := startEdge(t, startCore(t), func(c *Config) { c.Listen = Listen{TCPS: "127.0.0.1:0", Cert: cert, Key: key} })
	address := strings.TrimPrefix(e.Endpoints()[0], "tcps://")
	for serial := range int64(3) {
		_, _, roots := writeCertificate(t, dir, serial+22)
		e.Reload()
		conn, err := (&tls.Dialer{Config: &tls.Config{RootCAs: roots}}).DialContext(t.Context(), "tcp", address)
		if err != nil {
			t.Fatalf("after renewal %d: %v", serial, err)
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
