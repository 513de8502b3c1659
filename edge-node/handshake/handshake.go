// Package handshake makes new connections wait for their turn on the CPU before any cryptography,
// so that a wave of arrivals does not delay the clients who are connected. The handshakes
// themselves are left to crypto/tls and package transport. It also delays the connections of back
// ends until their first request.
package handshake

import (
	"container/list"
	"context"
	"runtime"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/barrage-im/barrage/edge-node/activity"
	"github.com/barrage-im/barrage/edge-node/overload"
	"github.com/barrage-im/barrage/protocol"
)

const (
	// maxWait bounds the wait for a scheduler slot. It is when the SDKs give up. Closing earlier would only
	// bring them back sooner.
	maxWait = 5 * time.Second
	// starvedAfter is how long a dropped handshake must have waited to prove a lack of CPU time. On an edge with spare
	// time, even a scanner that hangs up at once gets its scheduler slot sooner.
	starvedAfter = 500 * time.Millisecond

	// scheduledPerCPU is how many handshakes per CPU may wait in the Scheduler. That is enough for two of its rounds.
	scheduledPerCPU = 4

	// The CPU time of a handshake. With TLS it is about half as much for ECDSA, and twice for RSA. That of QUIC includes
	// the packets before and after it, which need no scheduler slot.
	tlsCost   = time.Millisecond
	quicCost  = 3 * time.Millisecond
	plainCost = 50 * time.Microsecond

	// The memory of a pending handshake in bytes, with its goroutines and its socket.
	tcpBytes  = 16 << 10
	quicBytes = 64 << 10

	// MaxBytes is enough for 16,384 pending handshakes over TCP: what several CPUs finish within maxWait.
	MaxBytes = 256 << 20

	// A full edge completes this many handshakes a second, only to say where else to connect.
	fullRate  = 50
	fullBurst = 200
)

// A Scheduler hands out slots of CPU time. *overload.Manager implements it.
type Scheduler interface {
	Admit(ctx context.Context, class overload.Class, cost time.Duration) error
	Yield()
	ShedHandshake(class overload.Class, reason overload.Reason)
	ReportStarved()
	Behind() bool
}

// Options configure a Gate.
type Options struct {
	Meter     *activity.Meter // counts the users who are turned away; may be nil
	Scheduler Scheduler
	Class     overload.Class
	// MaxBytes bounds the memory of pending handshakes.
	MaxBytes int64
	// Full reports whether the edge would reject a client after its handshake, and why. It may be nil.
	Full func() (overload.Reason, bool)
}

// A Gate admits the TLS handshakes of any number of listeners.
type Gate struct {
	opts       Options
	maxWait    time.Duration
	rejections *rate.Limiter
	queue      queue // in front of the Scheduler

	mu     sync.Mutex // guards the fields below, and those of each place
	bytes  int64      // of all places; <= opts.MaxBytes
	places list.List  // of *place, oldest first
}

// A place is the memory that is reserved for one pending handshake.
type place struct {
	bytes int64
	evict context.CancelFunc
}

// NewGate returns a Gate. It has no goroutines of its own.
func NewGate(o Options) *Gate {
	g := &Gate{opts: o, maxWait: maxWait, rejections: rate.NewLimiter(fullRate, fullBurst)}
	g.queue.free = scheduledPerCPU * runtime.GOMAXPROCS(0)
	return g
}

// reserve reserves memory for a handshake until release is called. If the memory is used up, it cancels the oldest
// handshake, whose client is silent or about to give up. If it rejected the newest instead, that client would retry at
// once, and only stale handshakes would remain.
func (g *Gate) reserve(ctx context.Context, bytes int64) (_ context.Context, release func()) {
	ctx, cancel := context.WithCancel(ctx)
	g.mu.Lock()
	defer g.mu.Unlock()
	for g.bytes+bytes > g.opts.MaxBytes && g.places.Len() > 0 {
		g.shed(overload.Queue)
		g.free(g.places.Front())
	}

	g.bytes += bytes
	element := g.places.PushBack(&place{bytes, cancel})
	return ctx, func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.free(element)
	}
}

// free may be called more than once for a place. Caller holds mu.
func (g *Gate) free(element *list.Element) {
	p := g.places.Remove(element).(*place)
	g.bytes -= p.bytes
	p.bytes = 0
	p.evict()
}

// terms say how the handshakes of a transport wait for a scheduler slot.
type terms struct {
	cost     time.Duration
	timeout  time.Duration
	screened bool // see queue.acquire
}

func (g *Gate) tcpTerms() terms { return terms{cost: tlsCost, timeout: g.maxWait} }

// admit waits for a scheduler slot. If the handshake is still worth its cost, it calls begin and returns its result. age is how
// long the client has already waited, which counts towards the timeout. gone reports whether the client has disconnected; it is
// checked after each of the two waits.
func (g *Gate) admit(ctx context.Context, t terms, age time.Duration, gone, begin func() bool) bool {
	arrivedAt := time.Now().Add(-age)
	wait, cancel := context.WithTimeout(ctx, t.timeout-age)
	defer cancel()

	admitted := false
	if wait.Err() == nil && g.queue.acquire(wait, t.screened) {
		admitted = !gone() && g.opts.Scheduler.Admit(wait, g.opts.Class, t.cost) == nil

		// begin may have to wait for the server. If others got their slots meanwhile, all of them would begin at once.
		defer g.queue.release(admitted)
	}

	dropped := !admitted || gone()
	if dropped && time.Since(arrivedAt) >= starvedAfter {
		g.reportStarved()
	}

	if ctx.Err() != nil {
		return false
	}
	if dropped {
		g.shed(overload.CPU)
	}
	return !dropped && begin()
}

// TurnsAway reports whether a client's connection must be closed because the edge is full, and counts it. A full edge
// serves only a few new connections, to tell those clients where else to connect.
func (g *Gate) TurnsAway() bool {
	reason, excess := g.isExcess()
	if excess {
		g.shedExcess(reason)
	}
	return excess
}

func (g *Gate) isExcess() (overload.Reason, bool) {
	reason, full := g.full()
	return reason, full && !g.rejections.Allow()
}

func (g *Gate) full() (reason overload.Reason, full bool) {
	if g.opts.Full == nil {
		return reason, false
	}
	return g.opts.Full()
}

func (g *Gate) shedExcess(reason overload.Reason) {
	g.shed(reason)
	g.opts.Meter.EntryFailed(protocol.CloseEdgeFull)
}

func (g *Gate) reportStarved() {
	g.opts.Scheduler.ReportStarved()
	g.opts.Meter.EntryFailed(protocol.CloseOverloaded)
}

func (g *Gate) shed(reason overload.Reason) { g.opts.Scheduler.ShedHandshake(g.opts.Class, reason) }
