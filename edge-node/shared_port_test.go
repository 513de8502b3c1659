package edgenode

import (
	"context"
	"crypto/tls"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/edge-node/coretest"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/certs"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/token"
	"github.com/barrage-im/barrage/protocol/transport"
)

// A machine is an edge that serves the API on the ports of its clients, as in barrage serve.
type machine struct {
	*Edge
	t            *testing.T
	tls          *tls.Config
	shop, viewer string // tokens
}

func startMachine(t *testing.T, core *coretest.Core, change ...func(*Config)) *machine {
	t.Helper()
	sign, trust := signer(t)
	cert, key, roots := certs.WriteSelfSigned(t, t.TempDir())
	m := &machine{
		t: t, tls: &tls.Config{RootCAs: roots},
		shop:   sign("shop", time.Hour, token.Grant{Pattern: "*", Role: protocol.RoleModerator, Verbs: token.ServerVerbs()}),
		viewer: sign("ann", time.Hour, token.Grant{Pattern: "*", Role: protocol.RoleMember}),
	}

	listen := func(c *Config) {
		c.Listen = Listen{HTTP: "127.0.0.1:0", HTTPS: "127.0.0.1:0", QUIC: "127.0.0.1:0", API: "127.0.0.1:0", Cert: cert, Key: key}
	}
	m.Edge = startEdgeWithOptions(t, core, Options{PageAPI: true}, append([]func(*Config){trust, listen}, change...)...)
	return m
}

// publicAPI returns the URL of the API on the clients' port with this WebSocket scheme.
func (m *machine) publicAPI(scheme string) string {
	return "http" + strings.TrimSuffix(strings.TrimPrefix(endpoints(m.Edge, scheme)[0], "ws"), "/ws")
}

func (m *machine) enter(scheme string) *peer {
	m.t.Helper()
	c := dialURL(m.t, endpoints(m.Edge, scheme)[0], transport.DialOptions{TLS: m.tls})
	if c.call(connect(m.viewer)).GetConnected() == nil {
		m.t.Fatalf("%s: not connected", scheme)
	}
	return c
}

// ban bans a user over a new connection, and reports whether the edge has asked to close that.
func (m *machine) ban(api string) (closes bool) {
	m.t.Helper()
	body := strings.NewReader(`{"action": "ban", "user": "troll"}`)
	r, err := http.NewRequestWithContext(m.t.Context(), http.MethodPost, api+"/rooms/lobby/moderation", body)
	if err != nil {
		m.t.Fatal(err)
	}
	r.Header.Set("Authorization", "Bearer "+m.shop)

	pool := &http.Transport{TLSClientConfig: m.tls}
	defer pool.CloseIdleConnections()
	res, err := pool.RoundTrip(r)
	if err != nil {
		m.t.Fatalf("ban at %s: %v", api, err)
	}
	defer res.Body.Close()

	if text, _ := io.ReadAll(res.Body); res.StatusCode != http.StatusOK {
		m.t.Fatalf("ban at %s: status %d, %s", api, res.StatusCode, text)
	}
	return res.Close
}

// useUpRejections makes a full edge close the next new connections of clients without a response.
func (m *machine) useUpRejections() {
	for !m.listeners.gate.TurnsAway() {
	}
}

// dialUntilRefused returns the error of the first client that a full edge does not even tell where to go.
func (m *machine) dialUntilRefused(scheme string) (err error) {
	m.t.Helper()
	await.True(m.t, "a client is turned away", func() bool {
		m.useUpRejections()
		var conn *transport.ClientConn
		if conn, err = transport.Dial(m.t.Context(), endpoints(m.Edge, scheme)[0], transport.DialOptions{TLS: m.tls}); err == nil {
			_ = conn.Close()
		}
		return err != nil
	})
	return err
}

func TestFullEdgeServesBackEnd(t *testing.T) {
	m := startMachine(t, startCore(t), func(c *Config) { c.Limits.MaxConnections = 1 })
	m.enter("wss").join("lobby")
	_ = m.dialUntilRefused("wss")

	// For its first call, the back end's address is not known.
	for range 10 {
		m.useUpRejections()
		if m.ban(m.publicAPI("wss")) {
			t.Error("the edge closes the back end's connection")
		}
	}

	// The viewers have the same address, but get no more than before.
	_ = m.dialUntilRefused("wss")
	if got := m.BackEnds(); len(got) != 1 || got[0] != "127.0.0.1" {
		t.Errorf("the back ends are %v, want 127.0.0.1", got)
	}
}

func TestFullEdgeRefusesQUICBeforeHandshake(t *testing.T) {
	m := startMachine(t, startCore(t), func(c *Config) { c.Limits.MaxConnections = 1 })
	m.enter("quic")

	for _, scheme := range []string{"quic", "https"} {
		await.True(t, scheme+" gets CONNECTION_REFUSED", func() bool {
			return strings.Contains(m.dialUntilRefused(scheme).Error(), "CONNECTION_REFUSED")
		})
	}
}

func TestBeginsAPICall(t *testing.T) {
	for start, want := range map[string]bool{
		"POST /v1/users/bob/ban HTTP/1.1\r\n":             true,
		"GET /v1/rooms?name=events HTTP/1.1\r\n":          true,
		"GET /v1/rooms/lobby/events?token=a HTTP/1.1\r\n": false,
		"GET /v1/ws HTTP/1.1\r\n":                         false,
		"":                                                false,
	} {
		if got := beginsAPICall([]byte(start)); got != want {
			t.Errorf("%q: got %v, want %v", start, got, want)
		}
	}
}

// drain starts a drain that lasts until the end of the test, because one viewer does not move.
func (m *machine) drain() {
	m.enter("wss").join("lobby")

	ctx, cancel := context.WithCancel(context.Background())
	drained := make(chan struct{})
	go func() {
		defer close(drained)
		m.Drain(ctx)
	}()
	m.t.Cleanup(func() {
		cancel()
		<-drained
	})

	await.True(m.t, "new clients are sent away", func() bool {
		conn, err := transport.Dial(m.t.Context(), endpoints(m.Edge, "ws")[0], transport.DialOptions{})
		if err != nil {
			return true
		}
		defer conn.Close()
		_ = conn.WriteFrames(protocol.AppendClient(nil, protocol.Proto, connect(m.viewer)))
		raw, _ := conn.ReadFrame()
		frame, _ := protocol.DecodeServer(protocol.Proto, raw)
		return protocol.Code(frame.GetClose().GetCode()) == protocol.CloseDraining
	})
}

func longDrain(c *Config) { c.Drain = time.Hour }

func TestDrainingEdgeServesBackEnd(t *testing.T) {
	m := startMachine(t, startCore(t), longDrain)
	m.drain()

	for _, api := range []string{m.publicAPI("ws"), m.publicAPI("wss"), "https://" + m.listeners.api.Addr().String() + "/v1"} {
		if !m.ban(api) {
			t.Errorf("%s keeps the connection, which will break", api)
		}
	}
}

func TestGuideBackEndUsesSeveralMachines(t *testing.T) {
	need.Tier(t, need.Slow)
	node := need.Program(t, "node")
	core := startCore(t)
	stopped := startMachine(t, core)
	draining := startMachine(t, core, longDrain)
	stopped.Close()
	draining.drain()

	// Of a third machine, only the proxy is left.
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) }))
	defer proxy.Close()

	apis := []string{stopped.publicAPI("ws"), proxy.URL, draining.publicAPI("ws")}
	sample := exec.CommandContext(t.Context(), node, "../docs/examples/server-api/machines.mjs")
	sample.Env = append(os.Environ(), "API="+strings.Join(apis, ","), "TOKEN="+draining.shop)
	out, err := sample.CombinedOutput()

	if want := "1 Three\n2 Two\n3 One\n"; err != nil || string(out) != want {
		t.Errorf("the sample printed %q with error %v, want %q", out, err, want)
	}
}
