package outbound_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/barrage-im/barrage/protocol/peer/dialer"
	"github.com/barrage-im/barrage/protocol/peer/httpserver"
	"github.com/barrage-im/barrage/protocol/peer/outbound"
	"github.com/barrage-im/barrage/protocol/peer/outbound/outboundtest"
)

// environmentProxy is never connected to. net/http reads the variable only once in a process.
const environmentProxy = "127.0.0.1:1"

func TestMain(m *testing.M) {
	for name, value := range map[string]string{"HTTPS_PROXY": "http://" + environmentProxy, "NO_PROXY": "", "no_proxy": ""} {
		if err := os.Setenv(name, value); err != nil {
			panic(err)
		}
	}
	m.Run()
}

var errForbidden = errors.New("forbidden by the address check")

func onlyPublic(ip netip.Addr, _ bool) error {
	if dialer.ScopeOf(ip) != dialer.Public {
		return errForbidden
	}
	return nil
}

func anyAddress(netip.Addr, bool) error { return nil }

func newServer(t *testing.T) *httptest.Server {
	server := httptest.NewUnstartedServer(nil)
	server.Config = httpserver.New(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}), httpserver.Options{})
	server.EnableHTTP2 = true
	server.StartTLS()
	t.Cleanup(server.Close)
	return server
}

func get(t *testing.T, options outbound.Options, url string) error {
	t.Helper()
	client := outbound.NewClient(options)
	defer client.CloseIdleConnections()

	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	return response.Body.Close()
}

func wantError(t *testing.T, err error, want string) {
	t.Helper()
	if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
		t.Errorf("got the error %v, want %q", err, want)
	}
	if err != nil && strings.Contains(err.Error(), "s3cret") {
		t.Errorf("the error reveals the password: %v", err)
	}
}

func TestRoutes(t *testing.T) {
	server := newServer(t)
	direct := outboundtest.ErrDirect.Error()
	const url = "https://id.example.com"

	for _, c := range []struct {
		name          string
		url           string
		check         outbound.AddressCheck
		resolved      string // empty: the name is unknown here
		noProxy       string
		proxyResolves string
		asked         string // of the proxy
		err           string
	}{
		{name: "no address check", url: url, asked: "id.example.com:443"},
		{name: "plain HTTP is forwarded", url: "http://id.example.com/a", asked: "http://id.example.com/a"},
		{name: "loopback", url: "https://127.0.0.1:1", err: direct},
		{name: "localhost", url: "http://localhost:1", err: direct},
		{name: "exempt domain", url: url, noProxy: "Example.com", err: direct},
		{name: "exempt domain with a dot", url: "http://id.example.com", noProxy: ".example.com", err: direct},
		{name: "similar domain", url: url, noProxy: "ample.com", asked: "id.example.com:443"},
		{name: "exempt network", url: "https://10.0.0.1", noProxy: "10.0.0.0/8", err: direct},

		{name: "proxy gets the checked address", url: url, check: onlyPublic, resolved: "192.0.2.1", asked: "192.0.2.1:443"},
		{name: "IPv6", url: url, check: onlyPublic, resolved: "2001:db8::1", asked: "[2001:db8::1]:443"},
		{name: "forbidden address", url: url, check: onlyPublic, resolved: "10.0.0.1", err: errForbidden.Error()},
		{name: "exempt but forbidden", url: url, check: onlyPublic, resolved: "10.0.0.1", noProxy: "*", err: errForbidden.Error()},
		{name: "name in an exempt network", url: url, check: anyAddress, resolved: "10.0.0.1", noProxy: "10.0.0.0/8", err: direct},
		{name: "name of loopback", url: url, check: anyAddress, resolved: "127.0.1.1", err: direct},
		{name: "unknown name", url: url, check: onlyPublic, err: "add it to outbound.proxy_resolves"},
		{name: "unknown name of another domain", url: url, check: onlyPublic, proxyResolves: "example.org", err: "no such host"},

		{name: "proxy resolves", url: url, check: onlyPublic, proxyResolves: "example.com", asked: "id.example.com:443"},
		{name: "proxy resolves a known name", url: url, check: onlyPublic, resolved: "192.0.2.1", proxyResolves: "*", asked: "id.example.com:443"},
		{name: "proxy resolves no forbidden name", url: url, check: onlyPublic, resolved: "10.0.0.1", proxyResolves: "*", err: errForbidden.Error()},
		{name: "proxy resolves no address", url: "https://10.0.0.1", check: onlyPublic, proxyResolves: "*", err: errForbidden.Error()},
		{name: "proxy resolves no short address", url: "https://10.1", check: onlyPublic, proxyResolves: "*", err: "no such host"},
		{name: "proxy resolves only for https", url: "http://id.example.com", check: onlyPublic, proxyResolves: "*", err: "use https"},
	} {
		t.Run(c.name, func(t *testing.T) {
			proxy := outboundtest.NewProxy(t, server.Listener.Addr().String(), (*httptest.Server).Start)
			network := outboundtest.Load(t, outbound.Config{
				Proxy: proxy.URL(), NoProxy: strings.Fields(c.noProxy), ProxyResolves: strings.Fields(c.proxyResolves), CA: outboundtest.CAFile(t, server),
			})

			err := get(t, outbound.Options{
				Network: network, CheckAddress: c.check, ProxyFromEnvironment: true, HTTP2: true,
				Lookup: outboundtest.Resolver(strings.Fields(c.resolved)...), Dial: proxy.DialOnlyProxy,
			}, c.url)

			wantError(t, err, c.err)
			if asked := proxy.Destinations(); !slices.Equal(asked, strings.Fields(c.asked)) {
				t.Errorf("the proxy was asked for %q, want %q", asked, c.asked)
			}
		})
	}
}

func TestEnvironmentIsObeyedOnlyOnRequest(t *testing.T) {
	for want, options := range map[string]outbound.Options{
		"id.example.com:443": {},
		environmentProxy:     {ProxyFromEnvironment: true, Network: outboundtest.Load(t, outbound.Config{})},
		"192.0.2.1:443":      {ProxyFromEnvironment: true, CheckAddress: onlyPublic, Lookup: outboundtest.Resolver("192.0.2.1")},
	} {
		options.Dial = func(_ context.Context, _, address string) (net.Conn, error) {
			return nil, errors.New("dialled " + address)
		}
		wantError(t, get(t, options, "https://id.example.com"), "dialled "+want)
	}
}

func TestRoots(t *testing.T) {
	server := newServer(t)
	private := outboundtest.Load(t, outbound.Config{CA: outboundtest.CAFile(t, server)})
	otherRoots := &tls.Config{RootCAs: x509.NewCertPool()}
	fromFlags, err := outbound.Flags{}.Load()
	if err != nil {
		t.Fatal(err)
	}

	wantError(t, get(t, outbound.Options{Network: private}, server.URL), "")
	wantError(t, get(t, outbound.Options{Network: private, TLS: otherRoots}, server.URL), "")
	wantError(t, get(t, outbound.Options{Network: private, TLS: otherRoots, RootsSetting: "oidc.ca"}, server.URL), "certificate in oidc.ca")
	wantError(t, get(t, outbound.Options{Network: &outbound.Network{}}, server.URL), "certificate in outbound.ca")
	wantError(t, get(t, outbound.Options{Network: fromFlags}, server.URL), "certificate in --outbound-ca")
}

func TestProxyOverTLS(t *testing.T) {
	server := newServer(t)
	proxy := outboundtest.NewProxy(t, server.Listener.Addr().String(), (*httptest.Server).StartTLS)
	network := outboundtest.Load(t, outbound.Config{Proxy: proxy.URL(), CA: outboundtest.CAFile(t, server)})

	wantError(t, get(t, outbound.Options{Network: network, Dial: proxy.DialOnlyProxy}, "https://id.example.com"), "")
}

func TestProxyErrorsNameRemedy(t *testing.T) {
	for answer, want := range map[string]string{
		"HTTP/1.1 407 Login\r\n\r\n":       "check USER:PASSWORD@ in outbound.proxy",
		"HTTP/1.1 403 Forbidden\r\n\r\n":   "add id.example.com to outbound.proxy_resolves",
		"HTTP/1.1 502 Bad Gateway\r\n\r\n": "add that to outbound.no_proxy",
		"SSH-2.0\r\n":                      "check that outbound.proxy is an HTTP proxy",
		"":                                 "no answer within 5s",
	} {
		synctest.Test(t, func(t *testing.T) {
			ours, theirs := net.Pipe()
			go func() { _, _ = io.Copy(io.Discard, theirs) }()
			go func() { _, _ = io.WriteString(theirs, answer) }()

			err := get(t, outbound.Options{
				Network:      outboundtest.Load(t, outbound.Config{Proxy: "http://barrage:s3cret@proxy.example.com"}),
				CheckAddress: onlyPublic, Lookup: outboundtest.Resolver("192.0.2.1"), DialTimeout: 5 * time.Second,
				Dial: func(context.Context, string, string) (net.Conn, error) { return ours, nil },
			}, "https://id.example.com")

			wantError(t, err, "through the proxy proxy.example.com:80")
			wantError(t, err, want)
		})
	}
}

func TestHangingAddressIsOvertaken(t *testing.T) {
	server := newServer(t)
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		if address != "192.0.2.1:443" {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		return new(net.Dialer).DialContext(ctx, network, server.Listener.Addr().String())
	}

	err := get(t, outbound.Options{
		Network:      outboundtest.Load(t, outbound.Config{CA: outboundtest.CAFile(t, server)}),
		CheckAddress: onlyPublic, Lookup: outboundtest.Resolver("2001:db8::1", "192.0.2.1"), Dial: dial,
	}, "https://id.example.com")

	wantError(t, err, "")
}
