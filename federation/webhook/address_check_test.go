package webhook

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"slices"
	"testing"

	"github.com/barrage-im/barrage/protocol/peer/outbound"
	"github.com/barrage-im/barrage/protocol/peer/outbound/outboundtest"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// TestAddressCheck: no address is connected to here. The client's dialer only
// records them.
func TestAddressCheck(t *testing.T) {
	const (
		never = iota
		always
		withPrivate
		withLoopback
	)
	for ip, when := range map[string]int{
		"192.0.2.1":              always,
		"2001:db8::1":            always,
		"10.0.0.1":               withPrivate,
		"172.16.5.5":             withPrivate,
		"192.168.1.1":            withPrivate,
		"100.64.0.1":             withPrivate,
		"fd00::1":                withPrivate,
		"64:ff9b:1::a00:1":       withPrivate,
		"64:ff9b::10.0.0.1":      withPrivate,
		"127.0.0.1":              withLoopback,
		"127.9.9.9":              withLoopback,
		"::1":                    withLoopback,
		"::ffff:127.0.0.1":       withLoopback,
		"169.254.169.254":        never,
		"100.100.100.200":        never,
		"168.63.129.16":          never,
		"192.0.0.192":            never,
		"fd00:ec2::254":          never,
		"::ffff:169.254.169.254": never,
		"64:ff9b::169.254.1.1":   never,
		"2002:a9fe:101::":        never, // 169.254.1.1
		"fe80::1%eth0":           never,
		"0.0.0.0":                never,
		"0.1.2.3":                never,
		"::":                     never,
		"224.0.0.1":              never,
		"ff02::1":                never,
		"255.255.255.255":        never,
	} {
		for _, cfg := range []Config{{}, {Private: true}, {Loopback: true}, {Private: true, Loopback: true}} {
			allowed := when == always || when == withPrivate && cfg.Private || when == withLoopback && cfg.Loopback
			for _, byName := range []bool{false, true} {
				var dialled []string
				options := clientOptions(cfg)
				options.Lookup = func(context.Context, string, string) ([]netip.Addr, error) {
					return []netip.Addr{netip.MustParseAddr(ip)}, nil
				}
				options.Dial = func(_ context.Context, _, address string) (net.Conn, error) {
					dialled = append(dialled, address)
					return nil, errors.New("recorded")
				}
				host := ip
				if byName {
					host = "hooks.example.com"
				}
				receiver := url.URL{Scheme: "https", Host: net.JoinHostPort(host, "443")}
				err := postOnce(t, options, receiver.String()).err
				if allowed != (len(dialled) == 1) || allowed == errors.Is(err, errAddressRefused) {
					t.Errorf("%s, by name: %t, %+v: connected to %q: %v", ip, byName, cfg, dialled, err)
				}
			}
		}
	}
}

func postOnce(t *testing.T, options outbound.Options, address string) outcome {
	p := newPoster(options)
	defer p.close()
	return p.post(t.Context(), &rpc.Webhook{Url: address}, "msg_1", []byte("{}"), nil)
}

// The proxy is on loopback, which the address check forbids for receivers. All its tunnels lead to the test's own server.
func TestAddressCheckAppliesBehindProxy(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer server.Close()

	for _, c := range []struct {
		name      string
		url       string
		addresses []string // of the URL's name
		private   bool
		want      string
		tunnels   []string
	}{
		{"public", "https://hooks.example.com", []string{"192.0.2.1"}, false, resultOK, []string{"192.0.2.1:443"}},
		{"private by name", "https://hooks.example.com", []string{"10.0.0.1"}, false, resultForbidden, nil},
		{"private by address", "https://10.0.0.1", nil, false, resultForbidden, nil},
		{"private and allowed", "https://hooks.example.com", []string{"10.0.0.1"}, true, resultOK, []string{"10.0.0.1:443"}},
		{"private and public", "https://hooks.example.com", []string{"10.0.0.1", "192.0.2.1"}, false, resultOK, []string{"192.0.2.1:443"}},
		{"loopback by name", "https://hooks.example.com", []string{"127.0.0.1"}, true, resultForbidden, nil},
		{"public without TLS", "http://hooks.example.com", []string{"192.0.2.1"}, true, resultForbidden, nil},
		{"unresolved", "https://hooks.example.com", nil, true, resultUnreachable, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			proxy := outboundtest.NewProxy(t, server.Listener.Addr().String(), (*httptest.Server).Start)
			network := outboundtest.Load(t, outbound.Config{Proxy: proxy.URL(), CA: outboundtest.CAFile(t, server)})

			options := clientOptions(Config{Private: c.private, Network: network})
			options.Lookup = outboundtest.Resolver(c.addresses...)
			options.Dial = proxy.DialOnlyProxy
			got := postOnce(t, options, c.url)

			if got.result != c.want {
				t.Errorf("got %s (%v), want %s", got.result, got.err, c.want)
			}
			if tunnels := proxy.Destinations(); !slices.Equal(tunnels, c.tunnels) {
				t.Errorf("the proxy was asked for %q, want %q", tunnels, c.tunnels)
			}
		})
	}
}
