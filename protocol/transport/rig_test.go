package transport

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/testkit/certs"
	"github.com/barrage-im/barrage/protocol/wire"
)

func TestMain(m *testing.M) {
	if url := os.Getenv(idleClientsOf); url != "" {
		os.Exit(runIdleClients(url)) //nolint:forbidigo // TestMain ends the process
	}
	if url := os.Getenv(visitorOf); url != "" {
		os.Exit(beVisitor(url)) //nolint:forbidigo // likewise
	}
	// After a refused request net/http waits half a second, and Close does not wait for
	// that.
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("net/http.(*conn).closeWriteAndWait"))
}

// waitTimeout is how long a test waits for an expected event.
const waitTimeout = 30 * time.Second

// recorder is a Handler that passes all events to the test.
type recorder struct {
	conn     Conn
	frames   chan []byte
	writable chan struct{}
	closed   chan error
}

func (r *recorder) OnFrame(f []byte)  { r.frames <- bytes.Clone(f) }
func (r *recorder) OnClose(err error) { r.closed <- err; close(r.frames) }

func (r *recorder) OnWritable() {
	select {
	case r.writable <- struct{}{}:
	default: // the test needs only one
	}
}

// rig is a server with one transport, and its address.
type rig struct {
	url      string
	enc      Encoding
	opts     DialOptions
	sessions chan *recorder
	shut     func()
}

// portable after "tcp" or "tls" selects the read path of systems without epoll.
const portable = "-portable"

var transports = []string{"tcp", "tls", "ws/proto", "ws/json", "wss/proto", "quic", "wt", "tcp" + portable, "tls" + portable}

// safeLimit is for a time limit that one step of a test must keep and another step waits
// for. It is longer than a busy machine stalls a goroutine.
const safeLimit = 4 * time.Second

// skipIfShort skips a test that waits for timers, starts processes or sends megabytes.
func skipIfShort(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("takes long")
	}
}

// everyTransportAtOnce is everyTransport for tests that mostly wait for safeLimit. All
// transports wait together, whatever the flag -parallel says.
func everyTransportAtOnce(t *testing.T, o Options, body func(t *testing.T, r *rig)) {
	t.Helper()
	skipIfShort(t)
	t.Parallel()
	var all sync.WaitGroup
	for _, name := range transports {
		all.Go(func() { t.Run(name, func(t *testing.T) { body(t, newRig(t, name, o, nil)) }) })
	}
	all.Wait()
}

// everyTransport runs body for each transport.
func everyTransport(t *testing.T, o Options, body func(t *testing.T, r *rig)) {
	t.Helper()
	for _, name := range transports {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			body(t, newRig(t, name, o, nil))
		})
	}
}

func newRig(t *testing.T, name string, o Options, accept Accept) *rig {
	t.Helper()
	// Many clients here never send a frame. On a slow machine, the default would close them.
	o.HandshakeTimeout = cmp.Or(o.HandshakeTimeout, time.Hour)
	name, unparked := strings.CutSuffix(name, portable)
	r := &rig{sessions: make(chan *recorder, 16)}
	if accept == nil {
		accept = func(c Conn) Handler {
			s := &recorder{c, make(chan []byte, 20_000), make(chan struct{}, 1), make(chan error, 1)}
			r.sessions <- s
			return s
		}
	}
	var config *tls.Config
	if name != "tcp" && !strings.HasPrefix(name, "ws/") {
		config, r.opts.TLS = certificates(t)
	}
	if kind, enc, ok := strings.Cut(name, "/"); ok {
		if enc == "json" {
			r.enc = JSON
		}
		r.opts.Encoding = r.enc
		r.serveHTTP(t, kind, NewWebSocket(o, accept), config)
		return r
	}
	var l interface {
		Addr() net.Addr
		Serve(context.Context, Accept) error
		Close() error
	}
	var err error
	schemes := map[string]string{"tcp": "tcp", "tls": "tcps", "quic": "quic", "wt": "https"}
	if name == "quic" || name == "wt" {
		l, err = ListenQUIC("127.0.0.1:0", config, o)
	} else {
		l, err = ListenTCP("127.0.0.1:0", config, o)
	}
	if err != nil {
		t.Fatal(err)
	}
	if unparked {
		l.(*Listener).set.portable = true
	}
	r.url = schemes[name] + "://" + l.Addr().String()
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- l.Serve(ctx, accept) }()
	r.shut = func() {
		cancel()
		if err := <-done; err != nil {
			t.Errorf("serve: %v", err)
		}
		if err := l.Close(); err != nil {
			t.Errorf("close: %v", err)
		}
		done <- nil
	}
	t.Cleanup(r.shut)
	return r
}

func (r *rig) serveHTTP(t *testing.T, scheme string, ws *WebSocket, config *tls.Config) {
	t.Helper()
	ln, err := ws.set.opts.Listen(t.Context(), "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	mux := http.NewServeMux()
	mux.Handle(WebSocketPath, ws)
	srv := NewHTTPServer(mux)
	r.url = scheme + "://" + ln.Addr().String()
	done := make(chan error, 1)
	go func() {
		if config != nil {
			ln = NewTLSListener(ln, config)
		}
		done <- srv.Serve(ws.Listener(ln))
	}()
	r.shut = func() {
		_ = srv.Close()
		if err := <-done; !errors.Is(err, http.ErrServerClosed) && err != nil {
			t.Errorf("serve: %v", err)
		}
		_ = ws.Close()
		done <- nil
	}
	t.Cleanup(r.shut)
}

// connect returns both ends of a new connection.
func (r *rig) connect(t *testing.T) (*ClientConn, *recorder) {
	t.Helper()
	c := r.dial(t)
	return c, wait(t, "a session", r.sessions)
}

func (r *rig) dial(t *testing.T) *ClientConn {
	t.Helper()
	c, err := Dial(t.Context(), r.url, r.opts)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	_ = c.SetReadDeadline(time.Now().Add(waitTimeout))
	return c
}

// address is the host and port of the server.
func (r *rig) address() string {
	_, address, _ := strings.Cut(r.url, "://")
	return address
}

// dialTCP opens a bare connection, which ends with the test.
func dialTCP(t *testing.T, address string) net.Conn {
	t.Helper()
	nc, err := new(net.Dialer).DialContext(t.Context(), "tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = nc.Close() })
	_ = nc.SetDeadline(time.Now().Add(waitTimeout))
	return nc
}

func write(t *testing.T, nc net.Conn, b []byte) {
	t.Helper()
	if _, err := nc.Write(b); err != nil {
		t.Fatal(err)
	}
}

func sendPing(t *testing.T, c *ClientConn, id uint64) {
	t.Helper()
	if err := c.WriteFrames(ping(c.Encoding(), id)); err != nil {
		t.Fatal(err)
	}
}

// expectFrame waits for the session's next frame and checks its id.
func expectFrame(t *testing.T, s *recorder, id uint64) {
	t.Helper()
	f, err := protocol.DecodeClient(s.conn.Info().Format.Encoding(), wait(t, "a frame", s.frames))
	if err != nil || f.GetId() != id {
		t.Fatalf("frame %d arrived as %v, %v", id, f, err)
	}
}

// closeWithFrame ends a connection as a session does: with a close frame for code.
func closeWithFrame(c Conn, code protocol.Code) {
	c.CloseWith(c.Info().Format.CloseImage(protocol.Errorf(code, "the test closes")), code)
}

// image puts encoded frames into a client's envelope.
func (r *rig) image(frames []byte) []byte {
	switch {
	case !strings.HasPrefix(r.url, "ws"):
		return frames
	case r.enc == JSON:
		return masked(true, opText, frames)
	default:
		return masked(true, opBinary, frames)
	}
}

// masked returns a WebSocket frame as clients send it.
func masked(fin bool, opcode byte, payload []byte) []byte {
	b := appendWSHeader(nil, opcode, len(payload))
	if !fin {
		b[0] &^= finBit
	}
	b[1] |= maskBit
	mask := [4]byte{0x11, 0x22, 0x33, 0x44}
	b = append(b, mask[:]...)
	at := len(b)
	b = append(b, payload...)
	unmask(b[at:], mask, 0)
	return b
}

func ping(enc Encoding, id uint64) []byte {
	return protocol.AppendClient(nil, enc, &wire.ClientFrame{Id: id, Command: &wire.ClientFrame_Ping{Ping: &wire.Ping{}}})
}

func pong(f Format, id uint64) []byte {
	return f.AppendImage(nil, protocol.AppendServer(nil, f.Encoding(), &wire.ServerFrame{Id: id, Body: &wire.ServerFrame_Pong{Pong: &wire.Pong{}}}))
}

// expectClose reads until the connection ends. It checks the code of the close frame, of
// the connection's end, and of the error that the session receives.
func expectClose(t *testing.T, c *ClientConn, s *recorder, code protocol.Code) {
	t.Helper()
	var last []byte
	for {
		f, err := c.ReadFrame()
		if err == nil {
			last = bytes.Clone(f)
			continue
		}
		if !errors.Is(err, &protocol.Error{Code: code}) {
			t.Errorf("the client got the error %v, want %s", err, code)
		}
		break
	}
	f, err := protocol.DecodeServer(c.Encoding(), last)
	if err != nil || protocol.Code(f.GetClose().GetCode()) != code {
		t.Errorf("the last frame is %q, want a close frame with %s", last, code)
	}
	_ = c.Close()
	if s == nil {
		return
	}
	if err := wait(t, "the end of the session", s.closed); !errors.Is(err, &protocol.Error{Code: code}) {
		t.Errorf("the session got the error %v, want %s", err, code)
	}
}

func wait[T any](t testing.TB, what string, from <-chan T) T {
	t.Helper()
	select {
	case v := <-from:
		return v
	case <-time.After(waitTimeout):
		t.Fatalf("%s did not arrive in time", what)
		panic("unreachable")
	}
}

func certificates(t testing.TB) (server, client *tls.Config) {
	t.Helper()
	c := certs.SelfSigned(t)
	return &tls.Config{Certificates: []tls.Certificate{c.Certificate}}, &tls.Config{RootCAs: c.Pool()}
}
