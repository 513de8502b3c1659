package edgenode

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barrage-im/barrage/edge-node/coretest"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/transport"
	"github.com/barrage-im/barrage/protocol/wire"
)

const (
	// waitTimeout is how long a test waits for an expected event. It is less than the default
	// heartbeat interval, which would end a silent connection anyway.
	waitTimeout = 20 * time.Second
	// prompt is the limit of promptly. It is less than the default lease.
	prompt = 10 * time.Second
	// stall is how long a busy machine may keep a goroutine waiting. A timeout that must
	// not pass between two steps of a test has to be this long.
	stall = 3 * time.Second
)

func startCore(t testing.TB) *coretest.Core {
	t.Helper()
	core := coretest.New()
	serveCore(t, core)
	t.Cleanup(core.Stop)
	return core
}

// serveCore starts a core that is new, or was stopped.
func serveCore(t testing.TB, core *coretest.Core) {
	t.Helper()
	if err := core.Start(); err != nil {
		t.Fatal(err)
	}
}

// startEdge runs an edge for anonymous users on loopback.
func startEdge(t testing.TB, core *coretest.Core, change ...func(*Config)) *Edge {
	t.Helper()
	return startEdgeWith(t, core, prometheus.NewRegistry(), change...)
}

// startEdgeWith is startEdge for tests that read the metrics in reg.
func startEdgeWith(t testing.TB, core *coretest.Core, reg *prometheus.Registry, change ...func(*Config)) *Edge {
	t.Helper()
	return startEdgeWithOptions(t, core, Options{Registry: reg}, change...)
}

func startEdgeWithOptions(t testing.TB, core *coretest.Core, opts Options, change ...func(*Config)) *Edge {
	t.Helper()
	cfg := Default()
	cfg.Name, cfg.Region, cfg.Core, cfg.Anonymous = "edge-1", "eu", []string{core.Address()}, true
	cfg.Listen = Listen{HTTP: "127.0.0.1:0", TCP: "127.0.0.1:0"}
	cfg.Drain, cfg.BufferTimeout = 200*time.Millisecond, waitTimeout
	for _, f := range change {
		f(&cfg)
	}
	opts.Plaintext = true
	if os.Getenv("EDGE_LOG") != "" {
		opts.Log = slog.New(slog.NewTextHandler(os.Stderr, nil))
	}
	e, err := Start(t.Context(), cfg, opts)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(e.Close)
	await.True(t, "edge connects to core", func() bool { return e.Ready() == nil })
	return e
}

// endpoints returns the URLs of an edge that have one of these schemes.
func endpoints(e *Edge, schemes ...string) []string {
	return slices.DeleteFunc(slices.Clone(e.Endpoints()), func(url string) bool {
		scheme, _, _ := strings.Cut(url, ":")
		return !slices.Contains(schemes, scheme)
	})
}

// promptly is await.True for events that a slower timer, such as a lease or a default
// timeout, would also cause in the end. It fails if the process ran for longer than prompt.
func promptly(t testing.TB, what string, ok func() bool) {
	t.Helper()
	ran := stopwatch(t)
	await.True(t, what, ok)
	if took := ran(); took > prompt {
		t.Fatalf("%s: only after %v", what, took)
	}
}

// stopwatch measures for how long this process runs until stop is called. It counts the
// ticks that it receives, so the time of a stall does not count.
func stopwatch(t testing.TB) (stop func() time.Duration) {
	const every = 20 * time.Millisecond
	ctx, cancel := context.WithCancel(t.Context())
	var ran time.Duration
	var counting sync.WaitGroup
	counting.Go(func() {
		tick := time.NewTicker(every)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				ran += every
			case <-ctx.Done():
				return
			}
		}
	})
	return func() time.Duration {
		cancel()
		counting.Wait()
		return ran
	}
}

// overRate repeats a command whose burst was used up after began, and returns the first
// refusal. The rate is one per second, so a command may pass for each second that a slow
// machine has taken. If more pass, overRate returns that reply.
func overRate(began time.Time, try func(n int) *wire.ServerFrame) *wire.ServerFrame {
	for n := 1; ; n++ {
		if f := try(n); f.GetError() != nil || time.Since(began) < time.Duration(n)*time.Second {
			return f
		}
	}
}

// A peer is a client connection that stores all frames it receives.
type peer struct {
	t    testing.TB
	conn *transport.ClientConn

	mu     sync.Mutex // guards the fields below
	frames []*wire.ServerFrame
	next   uint64
	err    error // why reading ended
	came   chan struct{}
	deaf   bool // heartbeats are not answered
	paused bool
	resume chan struct{}
}

var formats = map[string]struct {
	url int
	enc protocol.Encoding
}{"ws-json": {0, protocol.JSON}, "ws-proto": {0, protocol.Proto}, "tcp": {1, protocol.Proto}}

func dial(t testing.TB, e *Edge, format string) *peer {
	t.Helper()
	f := formats[format]
	return dialURL(t, e.Endpoints()[f.url], transport.DialOptions{Encoding: f.enc})
}

func dialURL(t testing.TB, url string, o transport.DialOptions) *peer {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	conn, err := transport.Dial(ctx, url, o)
	if err != nil {
		t.Fatalf("%s: %v", url, err)
	}
	c := &peer{t: t, conn: conn, came: make(chan struct{}), resume: make(chan struct{})}
	go c.read()
	t.Cleanup(func() { _ = conn.Close() })
	return c
}

// enter dials, and connects as the anonymous user name.
func enter(t testing.TB, e *Edge, format, name string) *peer {
	t.Helper()
	c := dial(t, e, format)
	if c.call(connect("anonymous:"+name)).GetConnected() == nil {
		t.Fatal("the edge did not accept the connection")
	}
	return c
}

func (c *peer) read() {
	for {
		b, err := c.conn.ReadFrame()
		c.mu.Lock()
		paused, deaf := c.paused, c.deaf
		c.mu.Unlock()
		if paused {
			<-c.resume
		}
		var f *wire.ServerFrame
		if err == nil {
			f, err = protocol.DecodeServer(c.conn.Encoding(), b)
		}
		c.mu.Lock()
		if err == nil {
			c.frames = append(c.frames, f)
		} else {
			c.err = err
		}
		close(c.came)
		c.came = make(chan struct{})
		c.mu.Unlock()
		if err != nil {
			return
		}
		if f.GetHeartbeat() != nil && !deaf {
			_ = c.write(&wire.ClientFrame{Command: &wire.ClientFrame_HeartbeatAck{HeartbeatAck: &wire.HeartbeatAck{}}})
		}
	}
}

// ignore stops answering heartbeats.
func (c *peer) ignore() {
	c.mu.Lock()
	c.deaf = true
	c.mu.Unlock()
}

// pause stops reading after the next frame.
func (c *peer) pause() {
	c.mu.Lock()
	c.paused = true
	c.mu.Unlock()
}

func (c *peer) goOn() {
	c.mu.Lock()
	c.paused = false
	c.mu.Unlock()
	close(c.resume)
}

func (c *peer) write(f *wire.ClientFrame) error {
	return c.conn.WriteFrames(protocol.AppendClient(nil, c.conn.Encoding(), f))
}

// send sends a command without waiting for the reply.
func (c *peer) send(f *wire.ClientFrame) uint64 {
	c.t.Helper()
	c.mu.Lock()
	c.next++
	f.Id = c.next
	c.mu.Unlock()
	if err := c.write(f); err != nil {
		c.t.Fatalf("send: %v", err)
	}
	return f.Id
}

func (c *peer) call(f *wire.ClientFrame) *wire.ServerFrame {
	c.t.Helper()
	return c.reply(c.send(f))
}

func (c *peer) reply(id uint64) *wire.ServerFrame {
	c.t.Helper()
	return c.wait(fmt.Sprintf("reply to %d", id), func(f *wire.ServerFrame) bool { return f.GetId() == id })
}

// wait returns the first frame, old or new, that matches.
func (c *peer) wait(what string, match func(*wire.ServerFrame) bool) *wire.ServerFrame {
	c.t.Helper()
	deadline := time.After(waitTimeout)
	for {
		c.mu.Lock()
		for _, f := range c.frames {
			if match(f) {
				c.mu.Unlock()
				return f
			}
		}
		came, err := c.came, c.err
		c.mu.Unlock()
		if err != nil {
			c.t.Fatalf("%s: the connection ended: %v", what, err)
		}
		select {
		case <-came:
		case <-deadline:
			c.t.Fatalf("%s: not received within %v", what, waitTimeout)
		}
	}
}

// closed waits until the connection has ended, and returns its close frame.
func (c *peer) closed() *wire.Close {
	c.t.Helper()
	var err error
	ran := stopwatch(c.t)
	await.True(c.t, "connection ends", func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		err = c.err
		return err != nil
	})
	if took := ran(); took > waitTimeout {
		c.t.Fatalf("the connection ended only after %v", took)
	}
	_ = c.conn.Close()
	if list := c.received(func(f *wire.ServerFrame) bool { return f.GetClose() != nil }); len(list) > 0 {
		return list[0].GetClose()
	}
	if e, ok := errors.AsType[*protocol.Error](err); ok {
		return &wire.Close{Code: uint32(e.Code)}
	}
	return &wire.Close{}
}

// closedWith is closed, and fails unless the connection has ended with this code.
func (c *peer) closedWith(want protocol.Code) *wire.Close {
	c.t.Helper()
	got := c.closed()
	if protocol.Code(got.GetCode()) != want {
		c.t.Errorf("closed with %v, want %v", got, want)
	}
	return got
}

// received returns the frames so far that match.
func (c *peer) received(match func(*wire.ServerFrame) bool) []*wire.ServerFrame {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(c.frames), func(f *wire.ServerFrame) bool { return !match(f) })
}

func (c *peer) join(room string, change ...func(*wire.Join)) *wire.Joined {
	c.t.Helper()
	f := c.call(joining(room, change...))
	if f.GetJoined() == nil {
		c.t.Fatalf("join %s: %v", room, f)
	}
	return f.GetJoined()
}

// log returns the messages of a room that the client has received since its join, and the
// gaps in between.
func (c *peer) log(room string) (seqs []uint64, texts []string, gaps []*wire.Gap) {
	c.mu.Lock()
	defer c.mu.Unlock()
	take := func(list []*wire.Message) {
		for _, m := range list {
			seqs, texts = append(seqs, m.GetSeq()), append(texts, m.GetText())
		}
	}
	for _, f := range c.frames {
		if j := f.GetJoined(); j.GetRoom() == room {
			take(j.GetMessages())
			if j.GetGap() != nil {
				gaps = append(gaps, j.GetGap())
			}
		}
		if b := f.GetBatch(); b.GetRoom() == room {
			take(b.GetMessages())
		}
		if g := f.GetGap(); g.GetRoom() == room {
			gaps = append(gaps, g)
		}
	}
	return seqs, texts, gaps
}

// expect waits until the client has received the messages first to last of a room, each
// once and in order.
func (c *peer) expect(room string, first, last uint64) {
	c.t.Helper()
	if first > last {
		c.t.Fatalf("the test expects messages %d to %d, which is an empty range", first, last)
	}
	end := time.Now().Add(waitTimeout)
	for {
		seqs, _, gaps := c.log(room)
		if n := len(seqs); n > 0 && seqs[n-1] >= last || time.Now().After(end) {
			for i, seq := range seqs {
				if seq != first+uint64(i) {
					c.t.Fatalf("message %d has seq %d, want %d (gaps %v)", i, seq, first+uint64(i), gaps)
				}
			}
			if uint64(n) != last-first+1 {
				c.mu.Lock()
				defer c.mu.Unlock()
				c.t.Fatalf("got %d messages, want %d to %d (gaps %v, connection %v)", n, first, last, gaps, c.err)
			}
			return
		}
		time.Sleep(2 * time.Millisecond)
	}
}

func texts(n int) []string {
	list := make([]string, n)
	for i := range list {
		list[i] = fmt.Sprintf("text %d", i)
	}
	return list
}

// Sessions is how many clients are connected.
func (e *Edge) Sessions() int { return e.sessions.Count() }

// skipIfShort skips a test under -short, and says why.
func skipIfShort(t *testing.T, why string) {
	t.Helper()
	if testing.Short() {
		t.Skip(why)
	}
}

func httpGet(t *testing.T, address, path string) (*http.Response, error) {
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+address+path, nil)
	if err != nil {
		return nil, err
	}
	return http.DefaultClient.Do(req)
}
