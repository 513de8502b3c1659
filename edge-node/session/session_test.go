package session

import (
	"context"
	"log/slog"
	"net"
	"sync"
	"testing"
	"time"
	"unsafe"

	"go.uber.org/goleak"

	"github.com/barrage-im/barrage/edge-node/auth"
	"github.com/barrage-im/barrage/edge-node/heartbeat/monitor"
	"github.com/barrage-im/barrage/edge-node/rooms"
	"github.com/barrage-im/barrage/edge-node/routing"
	"github.com/barrage-im/barrage/edge-node/upstream"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops/steady"
	"github.com/barrage-im/barrage/protocol/transport"
	"github.com/barrage-im/barrage/protocol/wire"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// conn is a connection that can be busy, and that stores what was sent.
type conn struct {
	mu     sync.Mutex
	busy   bool
	frames []byte
	code   protocol.Code
	paused time.Duration
}

func (c *conn) Hold(d time.Duration) { c.paused += d }

func (c *conn) Info() transport.Info {
	return transport.Info{Transport: "tcp", Remote: &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1)}}
}

func (c *conn) Send(image []byte) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.busy {
		return transport.ErrBusy
	}
	c.frames = append(c.frames, image...)
	return nil
}

func (c *conn) CloseWith(_ []byte, code protocol.Code) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.code = code
}

type verifier func(token string) (*auth.Claims, error)

func (v verifier) Verify(_ context.Context, token string) (*auth.Claims, error) { return v(token) }

func newServer(t testing.TB, cfg Config, v verifier) *Server {
	t.Helper()
	return startServer(t, cfg, monitor.Default(), Options{Core: &upstream.Client{}, Verifier: v})
}

// startServer adds the missing parts to o, and starts a server.
func startServer(t testing.TB, cfg Config, adaptive monitor.Config, o Options) *Server {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	o.Revoked, o.Log = &auth.Revocations{}, slog.New(slog.DiscardHandler)
	var err error
	o.Rooms, err = rooms.New(rooms.Limits{}, rooms.Options{Core: o.Core, Hub: o.Hub, Log: o.Log})
	must(err)
	t.Cleanup(o.Rooms.Close)
	o.Heartbeats, err = monitor.Start(adaptive, monitor.Options{Interval: cfg.Heartbeat, Timeout: cfg.HeartbeatTimeout, Core: o.Core, Log: o.Log})
	must(err)
	t.Cleanup(o.Heartbeats.Close)
	if o.Router == nil {
		o.Router, err = routing.New(o.Core, "", nil)
		must(err)
	}
	s, err := New(cfg, o)
	must(err)
	t.Cleanup(s.Close)
	return s
}

func payloadOf(f *wire.ClientFrame) []byte {
	payload, _, _ := protocol.NextFrame(protocol.AppendClient(nil, protocol.Proto, f), protocol.MaxClientFrame)
	return payload
}

func frame(id uint64, token string) []byte {
	return payloadOf(&wire.ClientFrame{Id: id, Command: &wire.ClientFrame_Connect{Connect: &wire.Connect{Token: token}}})
}

func ping(id uint64) []byte {
	return payloadOf(&wire.ClientFrame{Id: id, Command: &wire.ClientFrame_Ping{Ping: &wire.Ping{}}})
}

func anybody(token string) (*auth.Claims, error) { return &auth.Claims{User: token}, nil }

func TestPanicEndsItsSessionOnly(t *testing.T) {
	s := newServer(t, Default(), func(token string) (*auth.Claims, error) {
		if token == "bad" {
			panic("planted")
		}
		return anybody(token)
	})
	bad, good := &conn{}, &conn{}
	badSession, goodSession := s.Accept(bad), s.Accept(good)
	badSession.OnFrame(frame(1, "bad"))
	if bad.code != protocol.CloseInternal {
		t.Errorf("closed with %v", bad.code)
	}
	badSession.OnClose(nil)
	goodSession.OnFrame(frame(1, "good"))
	if len(good.frames) == 0 || good.code != 0 {
		t.Errorf("the other session: %d bytes, closed with %v", len(good.frames), good.code)
	}
	goodSession.OnClose(nil)
	if s.Count() != 0 {
		t.Errorf("%d sessions left", s.Count())
	}
}

func TestAddressesAreLimited(t *testing.T) {
	cfg := Default()
	cfg.PerAddress = 1
	s := newServer(t, cfg, anybody)
	first := s.Accept(&conn{})
	second := &conn{}
	if s.Accept(second) != nil || second.code != protocol.CloseAddressLimit {
		t.Errorf("the second connection was closed with %v", second.code)
	}
	first.OnClose(nil)
	if s.Accept(&conn{}) == nil {
		t.Error("a new connection was refused after the first had ended")
	}
}

func TestUnreadRepliesAreBounded(t *testing.T) {
	cfg := Default()
	cfg.Outbox = 1000
	s := newServer(t, cfg, anybody)
	c, session := enter(t, s, "ann")
	c.busy = true
	refused := false
	for id := uint64(2); id < 1000 && c.code == 0; id++ {
		session.OnFrame(ping(id))
		if session.(*Session).full() {
			refused = true
		}
	}
	if !refused || c.code != protocol.CloseSlow {
		t.Errorf("closed with %v", c.code)
	}
}

// A client that sends too fast is neither refused nor closed. Reading from it pauses for
// the time that the frames above the limit are worth.
func TestFasterFramesPauseReading(t *testing.T) {
	cfg := Default()
	cfg.FrameRate, cfg.FrameBurst = 100, 50
	bubble(t, cfg, func(t *testing.T, s *Server) { // no time passes, so the budget does not grow
		c, session := enter(t, s, "ann")
		for id := uint64(2); id <= 50; id++ {
			session.OnFrame(ping(id))
		}
		if c.paused != 0 {
			t.Errorf("paused for %v within the burst", c.paused)
		}
		for id := uint64(51); id <= 60; id++ {
			session.OnFrame(ping(id))
		}
		if c.paused < 100*time.Millisecond || c.code != 0 {
			t.Errorf("paused for %v after 10 frames above 100 per second, closed with %v", c.paused, c.code)
		}
	})
}

// The budget must refill on any date, and after any silence.
func TestFrameBudgetComesBack(t *testing.T) {
	s := newServer(t, Default(), anybody)
	for day := range time.Duration(400) {
		c := &conn{}
		at := steady.Nano(time.Now().Add(day * 24 * time.Hour))
		s.now = func() time.Time { return steady.Time(at) }
		session := s.Accept(c).(*Session)
		for range s.cfg.FrameBurst {
			session.spend(at)
		}
		for _, silence := range []time.Duration{5 * time.Second, 30 * 24 * time.Hour} {
			at += int64(silence)
			for range s.cfg.FrameBurst {
				session.spend(at)
			}
			if c.paused != 0 {
				t.Fatalf("day %d: paused for %v after %v of silence", day, c.paused, silence)
			}
		}
		session.OnClose(nil)
	}
}

func TestRepliesLeaveInOrderWhenTheConnectionIsFree(t *testing.T) {
	s := newServer(t, Default(), anybody)
	c, session := enter(t, s, "ann")
	c.frames, c.busy = nil, true
	for id := uint64(2); id < 6; id++ {
		session.OnFrame(ping(id))
	}
	c.busy = false
	session.OnWritable()
	replies := c.take(t)
	for i := range 4 {
		if i >= len(replies) {
			t.Fatalf("got replies %v, want at least %d", replies, i+1)
		}
		if got := replies[i].GetId(); got != uint64(i+2) {
			t.Fatalf("reply %d: Id: got %v, want %v", i+2, got, uint64(i+2))
		}
		if replies[i].GetPong() == nil {
			t.Fatalf("reply %d: Pong: got nil, want it set", i+2)
		}
	}
}

func (c *conn) take(t *testing.T) (frames []*wire.ServerFrame) {
	t.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	for len(c.frames) > 0 {
		payload, rest, err := protocol.NextFrame(c.frames, protocol.MaxServerFrame)
		if err != nil {
			t.Fatal(err)
		}
		c.frames = rest
		f, err := protocol.DecodeServer(protocol.Proto, payload)
		if err != nil {
			t.Fatal(err)
		}
		frames = append(frames, f)
	}
	return frames
}

// Most clients only read, and an edge has up to a million of them.
func TestIdleSessionIsSmall(t *testing.T) {
	const sizeClass = 320 // of Go's allocator
	if size := unsafe.Sizeof(Session{}); size > sizeClass {
		t.Errorf("a session has %d bytes, want at most %d", size, sizeClass)
	}
}
