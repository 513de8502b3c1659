// Package outboundtest has an HTTP proxy for tests. It connects only to the test's own server, whatever a client asks for.
package outboundtest

import (
	"context"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/barrage-im/barrage/protocol/peer/dialer"
	"github.com/barrage-im/barrage/protocol/peer/outbound"
)

// Password is what a Proxy demands. Its URL has it in percent-encoded form.
const Password = "s3cret/word"

// A Proxy opens tunnels to one server.
type Proxy struct {
	// Server is the proxy's own listener.
	Server *httptest.Server

	backend string

	mu           sync.Mutex // guards the field below
	destinations []string
}

// NewProxy starts a proxy whose tunnels all lead to backend, a host:port on loopback. start is the method Start or StartTLS
// of httptest.Server.
func NewProxy(t testing.TB, backend string, start func(*httptest.Server)) *Proxy {
	p := &Proxy{backend: backend}
	p.Server = httptest.NewUnstartedServer(http.HandlerFunc(p.serve))
	start(p.Server)
	t.Cleanup(p.Server.Close)
	return p
}

// URL is the value for outbound.proxy.
func (p *Proxy) URL() outbound.ProxyURL {
	scheme := "http"
	if p.Server.TLS != nil {
		scheme = "https"
	}
	return outbound.ProxyURL(scheme + "://barrage:s3cret%2Fword@" + p.Server.Listener.Addr().String())
}

// Destinations returns what clients have asked for, in order: host:port for a tunnel, and otherwise the URL.
func (p *Proxy) Destinations() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.destinations)
}

func (p *Proxy) serve(w http.ResponseWriter, r *http.Request) {
	if r.Header.Get("Proxy-Authorization") != "Basic "+base64.StdEncoding.EncodeToString([]byte("barrage:"+Password)) {
		w.WriteHeader(http.StatusProxyAuthRequired)
		return
	}

	p.mu.Lock()
	p.destinations = append(p.destinations, r.RequestURI)
	p.mu.Unlock()
	if r.Method != http.MethodConnect {
		return // an empty response stands for the server's
	}

	server, err := new(net.Dialer).DialContext(r.Context(), "tcp", p.backend)
	if err != nil {
		w.WriteHeader(http.StatusBadGateway)
		return
	}
	defer server.Close()

	client, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	_, _ = io.WriteString(client, "HTTP/1.1 200 OK\r\n\r\n")

	// When either side closes, both copies end.
	var copying sync.WaitGroup
	copying.Go(func() {
		_, _ = io.Copy(client, server)
		_ = client.Close()
	})
	_, _ = io.Copy(server, client)
	_ = server.Close()
	copying.Wait()
}

// ErrDirect is the error of DialOnlyProxy for any other address.
var ErrDirect = errors.New("the client did not use the proxy")

// DialOnlyProxy is a network in which only the proxy can be reached.
func (p *Proxy) DialOnlyProxy(ctx context.Context, network, address string) (net.Conn, error) {
	if address != p.Server.Listener.Addr().String() {
		return nil, ErrDirect
	}
	return new(net.Dialer).DialContext(ctx, network, address)
}

// Resolver resolves every name to the addresses. Without any, it knows no name.
func Resolver(addresses ...string) dialer.Lookup {
	return func(_ context.Context, _, host string) (found []netip.Addr, _ error) {
		if len(addresses) == 0 {
			return nil, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
		}
		for _, address := range addresses {
			found = append(found, netip.MustParseAddr(address))
		}
		return found, nil
	}
}

// CAFile writes the certificate of a TLS server to a file for outbound.ca. It is valid for example.com and its subdomains.
func CAFile(t testing.TB, server *httptest.Server) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// Load returns the network of a valid configuration.
func Load(t testing.TB, cfg outbound.Config) *outbound.Network {
	t.Helper()
	network, err := cfg.Load()
	if err != nil {
		t.Fatal(err)
	}
	return network
}
