package crowd

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/barrage-im/barrage/fleet/bench/lean"
	"github.com/barrage-im/barrage/fleet/bench/ledger"
)

const (
	// WaveRate is how many clients of a wave start per second. That is many times what a server
	// accepts, but leaves the generator time for its probes.
	WaveRate = 4000
	// orderlyJoins is how many clients connect at a time, unless they arrive as a wave.
	orderlyJoins = 32
	// observerShare is the number of viewers for each observer. Only observers decode their messages.
	observerShare = 50
)

// A View describes an audience. Only Barrage supports the fields after ReadRate.
type View struct {
	Room     string
	Viewers  int
	Wave     bool // viewers do not wait for each other to connect
	ReadRate int  // bytes per second, through a phone's socket; 0: no limit

	Samples   bool
	Reactions float64         // per second, of all viewers together; if set, all watch the totals
	SSE       bool            // viewers read Server-Sent Events, and discard them
	Since     uint64          // viewers resume after this seq, and all are observers
	Start     <-chan struct{} // if set, viewers connect, and join when it is closed
}

// An Audience is the viewers of a room. They retry until they have joined, with the SDK's timeouts
// and backoff. A viewer that is disconnected afterwards does not return.
type Audience struct {
	load
	Connects atomic.Int64 // connection attempts that were accepted
	Retries  atomic.Int64 // attempts that failed before the viewer had joined
	Joined   atomic.Int64 // viewers that have joined
	Dropped  atomic.Int64 // viewers that were disconnected after they had joined

	// Only the observers, which decode their messages, count these.
	Messages, Gaps atomic.Int64 // counted only if the server is Barrage
	Skipped        atomic.Int64 // messages that are missing without a gap or a sample
	Delays         Delays       // from publish to delivery

	view    View
	viewers []viewer
}

type viewer struct {
	audience     *Audience
	observer     bool
	conn         atomic.Pointer[conn] // nil unless it is in the room
	lastHeardAt  atomic.Int64         // when the last message or gap arrived
	newestSentAt atomic.Int64         // when the newest message was published
	position     atomic.Uint64
}

// Watch starts an audience, and does not wait for it. The caller must close it.
func Watch(ctx context.Context, s Server, view View) *Audience {
	a := &Audience{view: view, viewers: make([]viewer, view.Viewers)}
	ctx, a.cancel = context.WithCancel(ctx)
	for i := range a.viewers {
		v := &a.viewers[i]
		v.audience = a
		v.observer = i%observerShare == 0 || view.Since > 0
		v.position.Store(view.Since)
	}

	a.running.Go(func() { a.arrive(ctx, s) })
	if view.Reactions > 0 {
		a.running.Go(func() { ledger.Pace(ctx, view.Reactions, a.react) })
	}
	return a
}

// arrive starts the viewers: at WaveRate for a wave, and otherwise orderlyJoins at a time.
func (a *Audience) arrive(ctx context.Context, s Server) {
	slots := make(chan struct{}, orderlyJoins)
	began := time.Now()
	for i := 0; i < len(a.viewers) && ctx.Err() == nil; i++ {
		connected := func() {}
		if a.view.Wave {
			time.Sleep(time.Until(began.Add(time.Duration(i) * time.Second / WaveRate)))
		} else {
			slots <- struct{}{}
			connected = sync.OnceFunc(func() { <-slots })
		}
		a.running.Go(func() { a.viewers[i].run(ctx, s, connected) })
	}
}

func (a *Audience) react(i int, _ int64) {
	if c := a.viewers[rand.N(len(a.viewers))].conn.Load(); c != nil {
		_ = c.send(fmt.Sprintf(`{"id":%d,"react":{"room":%q,"kind":"heart"}}`, setupID+1+i, a.view.Room)) // the reader reports a broken connection
	}
}

// run retries until the viewer has joined, and then reads until the connection ends. It calls connected to free
// the viewer's slot in arrive, possibly more than once.
func (v *viewer) run(ctx context.Context, s Server, connected func()) {
	defer connected()
	a := v.audience
	for failures := 0; ; failures++ {
		c, err := s.dial(ctx, a.view, failures)
		if err == nil {
			connected()
			a.Connects.Add(1)
			err = v.watch(ctx, c)
			c.close()
		}
		if ctx.Err() != nil {
			return
		}

		a.recordError(err)
		// conn is set only after a join, and a viewer that had joined does not reconnect.
		if v.conn.Swap(nil) != nil {
			a.Dropped.Add(1)
			return
		}

		a.Retries.Add(1)
		backOff(ctx, failures, err)
	}
}

// watch joins the room, and reads until the connection ends.
func (v *viewer) watch(ctx context.Context, c *conn) error {
	view := v.audience.view
	if view.SSE {
		return v.watchEvents(c)
	}

	if view.Start != nil {
		select {
		case <-view.Start:
		case <-ctx.Done():
		}
	}

	c.skim = !v.observer
	if err := c.call(ctx, c.dialect.join(view), v.handle); err != nil {
		return err
	}
	if view.Reactions > 0 {
		if err := c.call(ctx, fmt.Sprintf(`{"id":1,"watch_reactions":{"room":%q}}`, view.Room), v.handle); err != nil {
			return err
		}
	}

	c.socket.rate = view.ReadRate
	v.enter(c)
	return c.serve(v.handle)
}

func (v *viewer) watchEvents(c *conn) error {
	res, err := http.ReadResponse(bufio.NewReader(c.tls), nil)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK {
		return fmt.Errorf("request events: %s", res.Status)
	}

	v.enter(c)
	for buffer := make([]byte, 2048); err == nil; {
		_, err = io.ReadFull(res.Body, buffer)
		v.lastHeardAt.Store(ledger.Now())
	}
	return err
}

func (v *viewer) enter(c *conn) {
	v.conn.Store(c)
	v.audience.Joined.Add(1)
}

// handle records a line from the server. An observer also checks the seqs and measures the delays.
func (v *viewer) handle(k kind, line []byte) {
	if k == delivery || k == gap {
		v.lastHeardAt.Store(ledger.Now())
	}
	if !v.observer || k == other || k == rejected {
		return
	}

	a := v.audience
	// A gap arrives either as a frame of its own or inside the response to a join.
	if k == gap || k == accepted && bytes.Contains(line, []byte(`"gap":{`)) {
		a.Gaps.Add(1)
		v.position.Store(field(line, "last"))
	}

	// Each message in the line looks like {"seq":17,…,"text":"~MARKER…"}.
	for message := range bytes.SplitSeq(line, []byte(`{"seq":`)) {
		seq := leadingNumber(message)
		position := v.position.Load()
		if seq > position {
			if position > 0 && !a.view.Samples {
				a.Skipped.Add(int64(seq - position - 1))
			}
			v.position.Store(seq)
			a.Messages.Add(1)
		}

		marker := message[max(0, bytes.IndexByte(message, '~')):]
		if _, _, sent, ok := ledger.ParseMarker(marker); ok {
			a.Delays.Since(sent)
			v.newestSentAt.Store(max(sent, v.newestSentAt.Load()))
		}
	}
}

// Complete reports whether all viewers have joined.
func (a *Audience) Complete() bool { return a.Joined.Load() == int64(len(a.viewers)) }

// Age returns the age of the newest message of the observer that is furthest behind. For one that
// has no message, it counts from start, which is a result of ledger.Now.
func (a *Audience) Age(start int64) (age time.Duration) {
	for i := 0; i < len(a.viewers); i += observerShare {
		age = max(age, time.Duration(ledger.Now()-max(start, a.viewers[i].newestSentAt.Load())))
	}
	return age
}

// Served counts the connected viewers that got a message or a gap within the last d.
func (a *Audience) Served(d time.Duration) int {
	since := max(0, ledger.Now()-int64(d))
	return a.count(func(v *viewer) bool { return v.conn.Load() != nil && v.lastHeardAt.Load() > since })
}

// Reached counts the observers whose position is at least seq.
func (a *Audience) Reached(seq uint64) int {
	return a.count(func(v *viewer) bool { return v.position.Load() >= seq })
}

func (a *Audience) count(match func(*viewer) bool) (n int) {
	for i := range a.viewers {
		if match(&a.viewers[i]) {
			n++
		}
	}
	return n
}

// Received returns the bytes that the connected viewers have received, with all headers.
func (a *Audience) Received() (total uint64) {
	for i := range a.viewers {
		if c := a.viewers[i].conn.Load(); c != nil {
			total += lean.Received(c.socket.Conn)
		}
	}
	return total
}
