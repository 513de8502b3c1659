package e2e

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/certs"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/testkit/tempfile"
	"github.com/barrage-im/barrage/protocol/transport"
	"github.com/barrage-im/barrage/protocol/wire"
)

// awaitPort waits until a proxy listens on address, and returns that.
func awaitPort(t *testing.T, address string) string {
	t.Helper()
	await.Success(t, "the proxy listens", func() error {
		c, err := new(net.Dialer).DialContext(t.Context(), "tcp", address)
		if err != nil {
			return err
		}
		return c.Close()
	})
	return address
}

// haproxyFor starts an HAProxy that reports client as the address of all its clients. They really
// come from loopback, which has no limits.
func haproxyFor(t *testing.T, client, to, settings string) string {
	t.Helper()
	// The test waits for a second port. A connection to the first would be passed on, and count as one of the client.
	address, ready := rig.FreeAddress(t), rig.FreeAddress(t)
	conf := tempfile.Write(t, "haproxy.cfg", fmt.Sprintf(`global
  maxconn 100
listen clients
  bind %s
  timeout connect 1m
  timeout client 10m
  timeout server 10m
  tcp-request connection set-src str(%s)
  %s
  server barrage %s
frontend ready
  bind %s
  timeout client 1s
`, address, client, settings, to, ready))
	rig.NewProcess(t, "haproxy", need.Program(t, "haproxy"), "", "-db", "-f", conf).Start(t)
	awaitPort(t, ready)
	return address
}

// startNginxStream starts an nginx that accepts a PROXY header, and sends one of its own.
func startNginxStream(t *testing.T, to string) string {
	t.Helper()
	const module = "/usr/lib/nginx/modules/ngx_stream_module.so"
	nginx, address := need.Program(t, "nginx"), rig.FreeAddress(t)
	if _, err := os.Stat(module); err != nil {
		t.Skip("needs nginx's stream module: ", err)
	}
	conf := tempfile.Write(t, "nginx.conf", fmt.Sprintf(`load_module %s; daemon off; master_process off; pid nginx.pid; error_log stderr; events {}
stream { server { listen %s proxy_protocol; set_real_ip_from 127.0.0.1; proxy_pass %s; proxy_protocol on; } }`, module, address, to))
	rig.NewProcess(t, "nginx", nginx, "", "-p", filepath.Dir(conf), "-c", conf, "-e", "stderr").Start(t)
	return awaitPort(t, address)
}

// A proxiedSite is an edge that takes one client of each address, and a federation process.
type proxiedSite struct {
	*rig.Cluster
	office  *rig.Process
	ports   map[string]string // by scheme; http is federation's
	secure  *tls.Config
	clients int // addresses given out
}

func startProxiedSite(t *testing.T, flags ...string) *proxiedSite {
	t.Helper()
	cert, key, roots := certs.WriteSelfSigned(t, t.TempDir())
	s := &proxiedSite{ports: map[string]string{"wss": rig.FreeAddress(t), "tcps": rig.FreeAddress(t)}, secure: &tls.Config{RootCAs: roots}}
	s.Cluster, _ = twoRegions(t, append([]string{
		"--limits-per-address=1", "--listen-https", s.ports["wss"], "--listen-tcps", s.ports["tcps"], "--listen-cert", cert, "--listen-key", key,
	}, flags...)...)
	edge := s.Edges[0]
	rig.Launch(t, edge)
	s.ports["ws"], s.ports["tcp"] = edge.Args[slices.Index(edge.Args, "--listen-http")+1], edge.Args[slices.Index(edge.Args, "--listen-tcp")+1]
	_, dir := s.Issue(t, pki.Federation, "office")
	s.office, s.ports["http"] = rig.StartFederation(t, "federation", s.Addresses, dir, s.PublicKeyFile, append(flags, "--behind-proxy")...)
	return s
}

// newAddress returns an unused address, IPv4 and IPv6 in turn.
func (s *proxiedSite) newAddress() string {
	s.clients++
	if s.clients%2 == 0 {
		return fmt.Sprintf("2001:db8:%x::1", s.clients)
	}
	return fmt.Sprintf("198.18.%d.%d", s.clients>>8&255, s.clients&255)
}

// admits connects a client that claims to have a new address, and stays.
func (s *proxiedSite) admits(t *testing.T, url string) bool {
	t.Helper()
	c, err := transport.Dial(t.Context(), url, transport.DialOptions{TLS: s.secure, Header: http.Header{"X-Forwarded-For": {s.newAddress()}}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	token, err := s.Token(fmt.Sprint("user", s.clients))
	if err != nil {
		t.Fatal(err)
	}
	hello := &wire.ClientFrame{Id: 1, Command: &wire.ClientFrame_Connect{Connect: &wire.Connect{Token: token}}}
	_ = c.WriteFrames(protocol.AppendClient(nil, c.Encoding(), hello)) // the edge may have refused already
	raw, err := c.ReadFrame()
	if err != nil {
		t.Fatal(err)
	}
	f, err := protocol.DecodeServer(c.Encoding(), raw)
	if f.GetConnected() == nil && protocol.Code(f.GetClose().GetCode()) != protocol.CloseAddressLimit {
		t.Fatalf("%s: %v, %v", url, f, err)
	}
	return f.GetConnected() != nil
}

// limited sends up to n requests, claiming a new address each time, and reports whether a response blames the address.
func (s *proxiedSite) limited(t *testing.T, url string, n int) bool {
	t.Helper()
	for range n {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("X-Forwarded-For", s.newAddress())
		response, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(response.Body)
		_ = response.Body.Close()
		if strings.Contains(string(body), " address") {
			return true
		}
	}
	return false
}

// tellsApart checks the limits of edge and discovery behind the proxies that front starts.
func (s *proxiedSite) tellsApart(t *testing.T, front func(client, to string) string, schemes ...string) {
	t.Helper()
	through := func(scheme string) string { return front(s.newAddress(), s.ports[scheme]) }
	for _, scheme := range schemes {
		for _, at := range []string{through(scheme), through(scheme)} {
			if first, second := s.admits(t, scheme+"://"+at), s.admits(t, scheme+"://"+at); !first || second {
				t.Errorf("%s: the first client of an address is admitted: %t; the second: %t", scheme, first, second)
			}
			if scheme == "ws" && !s.limited(t, "http://"+at+"/v1/rooms/lobby/events", 1) {
				t.Error("Server-Sent Events are not counted for the client's address")
			}
		}
	}
	discovery := func() string { return "http://" + through("http") + "/v1/endpoints" }
	if !s.limited(t, discovery(), 10_000) {
		t.Error("a client of discovery escapes its limit")
	}
	// One other address may share the limit of the first by chance, so two are tried.
	if a, b := discovery(), discovery(); s.limited(t, a, 400) && s.limited(t, b, 400) {
		t.Error("the clients of discovery share one limit")
	}
}

func TestClientAddressesFromTheProxyProtocol(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	s := startProxiedSite(t, "--proxy-trusted=127.0.0.0/8", "--proxy-protocol")
	for name, settings := range map[string]string{
		"HAProxy 1": "default-server send-proxy check",
		"HAProxy 2": "unique-id-format %ci\n  default-server send-proxy-v2 proxy-v2-options crc32c,unique-id check",
		"nginx":     "default-server send-proxy-v2",
	} {
		t.Run(name, func(t *testing.T) {
			s.tellsApart(t, func(client, to string) string {
				if name == "nginx" {
					to = startNginxStream(t, to)
				}
				return haproxyFor(t, client, to, settings)
			}, "ws", "wss", "tcp", "tcps")
		})
	}
	if log := s.Edges[0].Output(t) + s.office.Output(t); strings.Contains(log, "PROXY") {
		t.Errorf("correct proxies or their health checks cause warnings:\n%s", log)
	}
}

func TestClientAddressesFromForwardedFor(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	s := startProxiedSite(t, "--proxy-trusted=127.0.0.0/8")
	const forward = "mode http\n  option forwardfor"
	s.tellsApart(t, func(client, to string) string { return haproxyFor(t, client, to, forward) }, "ws")
	s.tellsApart(t, func(client, to string) string {
		return haproxyFor(t, client, awaitPort(t, startNginx(t, to, "proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;")), forward)
	}, "ws")
}

func TestClientAddressesThatNobodyExpectsAreLogged(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	s := startProxiedSite(t)
	for scheme, port := range s.ports {
		p := s.Edges[0]
		if scheme == "http" {
			p = s.office
		}
		t.Run(scheme, func(t *testing.T) {
			haproxyFor(t, s.newAddress(), port, "default-server send-proxy-v2 check inter 100ms")
			await.True(t, "the log has the remedy", func() bool {
				return slices.ContainsFunc(strings.Split(p.Output(t), "\n"), func(line string) bool {
					return strings.Contains(line, "set proxy.protocol") && strings.Contains(line, "listener="+port)
				})
			})
		})
		p.Kill() // it warns only once a minute
		rig.Launch(t, p)
	}
}
