package bench

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/barrage-im/barrage/fleet/bench/lean"
	"github.com/barrage-im/barrage/fleet/bench/ledger"
	"github.com/barrage-im/barrage/fleet/bench/soak"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/ops/proc"
)

// readers is how many rooms are read back at the same time.
const readers = 4

// A run is one benchmark from the first connection to the report.
type run struct {
	opt    options
	tokens *soak.Issuer
	stderr io.Writer
	ledger *ledger.Ledger
	loop   *lean.Loop
	dialer lean.Dialer

	members    []*member
	publishers []*publisher
	clients    []*client.Client
	toMembers  atomic.Uint64 // deliveries, without those to publishers

	began    time.Time
	before   reading   // at the end of the warm-up
	after    reading   // at the end of the load
	idleRSS  uint64    // the resident bytes that idle members have added to the servers
	joinCPU  []float64 // µs for each member, by server process
	recovery *Recovery

	mu              sync.Mutex // guards the fields below
	lostConnections uint64     // connections that broke
	firstLossReason string     // the error of the first of them
}

// A reading has the values that are read at the start and the end of the measured period.
type reading struct {
	at     time.Time
	usage  proc.Usage // the server processes
	self   proc.Usage // the load generator
	counts ledger.Progress
	// What the members have received, without the publishers.
	bytes, messages uint64
}

func newRun(opt options, stderr io.Writer) (*run, error) {
	if opt.Prefix == "" {
		opt.Prefix = "bench-" + rand.Text()[:6] + "-"
	}
	opt.Tokens.Rooms = opt.Prefix + "*"
	tokens, err := soak.NewIssuer(opt.Tokens)
	if err != nil {
		return nil, err
	}

	loop, err := lean.NewLoop()
	if err != nil {
		return nil, err
	}
	dialer := lean.Dialer{Spread: opt.Spread, Subprotocol: "barrage.v1." + opt.encoding.String(), Compress: opt.Compress}
	dialer.TLS = &tls.Config{}
	if opt.ResumeTLS {
		dialer.TLS = lean.Resuming()
	}
	dialer.TLS.RootCAs = opt.roots

	return &run{opt: opt, tokens: tokens, stderr: stderr, ledger: ledger.New(), loop: loop, dialer: dialer, began: time.Now()}, nil
}

func (r *run) close() {
	for _, c := range r.clients {
		c.Close() // the report is complete, so errors no longer matter
	}
	for _, m := range r.members {
		m.leave()
	}
	r.loop.Close()
}

// open adds everybody to the ledger. Then it connects the members before the publishers,
// so that every member receives every message.
func (r *run) open(ctx context.Context) error {
	for range r.opt.Publishers {
		for room := range r.opt.Rooms {
			r.publishers = append(r.publishers, &publisher{run: r, id: r.ledger.Publisher(room)})
		}
	}
	for n := range r.opt.Rooms * r.opt.Members {
		room := n % r.opt.Rooms
		r.members = append(r.members, &member{run: r, number: n, room: r.roomName(room), track: r.ledger.Member(room)})
	}
	for i, p := range r.publishers {
		// With --read-back, only the first publisher of each room reads the messages.
		if r.opt.publishersJoin() || r.opt.ReadBack && i < r.opt.Rooms {
			p.track = r.ledger.Member(i % r.opt.Rooms)
		}
	}

	if err := r.connectMembers(ctx, "connected"); err != nil {
		return fmt.Errorf("connect members: %w", withAdvice(err))
	}

	for first := 0; first < len(r.publishers); {
		n := r.publishersOfNextClient(first)
		rooms := make([]string, n)
		for i := range rooms {
			rooms[i] = r.roomName((first + i) % r.opt.Rooms)
		}
		if err := r.openClient(ctx, len(r.clients), rooms, r.publishers[first:first+n]); err != nil {
			return err
		}
		first += n
	}
	return nil
}

// publishersOfNextClient returns how many publishers, from first on, share the next connection.
func (r *run) publishersOfNextClient(first int) int {
	switch {
	case r.opt.Connections > 0:
		return (len(r.publishers) - first) / (r.opt.Connections - len(r.clients))
	case r.opt.mode == "publish":
		return 1
	default:
		// The publishers are listed room by room, in rounds. Stop at the end of a round, so that no connection has a room twice.
		return min(roomsPerClient, r.opt.Rooms-first%r.opt.Rooms)
	}
}

// withAdvice adds advice to a network error.
func withAdvice(err error) error {
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		return fmt.Errorf("%w: pass the CA's certificate with --ca", err)
	}
	if _, ok := errors.AsType[*net.OpError](err); ok {
		return fmt.Errorf("%w: check that an edge is running at that address, and that --server is correct", err)
	}
	return err
}

// connectMembers connects the members, a few at a time, and waits until all have caught up.
// It shows the progress with verb.
func (r *run) connectMembers(ctx context.Context, verb string) error {
	group, joinCtx := errgroup.WithContext(ctx)
	group.SetLimit(r.opt.Parallel)
	shownAt := time.Now()
	for i, m := range r.members {
		if joinCtx.Err() != nil {
			break
		}
		group.Go(func() error {
			if err := m.connect(joinCtx); err != nil {
				return fmt.Errorf("member %d: %w", m.number, err)
			}
			return nil
		})

		if time.Since(shownAt) > time.Second {
			shownAt = time.Now()
			fmt.Fprintf(r.stderr, "%6.1fs  %d of %d %s\n", time.Since(r.began).Seconds(), i, len(r.members), verb)
		}
	}
	if err := cmp.Or(group.Wait(), ctx.Err()); err != nil {
		return err
	}

	for _, m := range r.members {
		if err := m.catchUp(ctx); err != nil {
			return fmt.Errorf("member %d: %w", m.number, err)
		}
	}
	return nil
}

// load runs the senders during warm-up and measurement, then waits for pending messages.
func (r *run) load(ctx context.Context, send func(context.Context)) error {
	loadCtx, stop := context.WithCancel(ctx)
	defer stop()
	var senders sync.WaitGroup
	senders.Go(func() { send(loadCtx) })
	progress := r.showProgress(loadCtx)

	err := ledger.Wait(ctx, r.opt.Warmup)
	r.ledger.MeasureFrom(ledger.Now())
	if err == nil {
		r.before, err = r.measure()
	}
	if err == nil {
		err = ledger.Wait(ctx, r.opt.Duration)
	}
	if err == nil {
		r.after, err = r.measure()
	}

	stop()
	senders.Wait()
	<-progress

	if err == nil && r.opt.ReadBack {
		err = r.readBack(ctx)
	}
	if err != nil {
		return err
	}
	return r.settle(ctx, func() bool { return r.allAnswered() && r.ledger.Missing() == 0 })
}

func (r *run) allAnswered() bool { return r.ledger.Progress().Pending() == 0 }

// readBack lets one publisher of each room read its history.
func (r *run) readBack(ctx context.Context) error {
	if err := r.settle(ctx, r.allAnswered); err != nil {
		return err
	}

	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(readers)
	for _, p := range r.publishers[:r.opt.Rooms] {
		group.Go(func() error { return p.readAll(ctx) })
	}
	return group.Wait()
}

// settle waits until done returns true, or until --drain has passed.
func (r *run) settle(ctx context.Context, done func() bool) error {
	for deadline := time.Now().Add(r.opt.Drain); time.Now().Before(deadline); {
		if done() {
			// A duplicate would follow the last message: wait a moment for it.
			return ledger.Wait(ctx, 200*time.Millisecond)
		}
		if err := ledger.Wait(ctx, 50*time.Millisecond); err != nil {
			return err
		}
	}
	return nil
}

func (r *run) measure() (reading, error) {
	s := reading{at: time.Now(), counts: r.ledger.Progress()}
	var err error
	if s.usage, err = proc.Read(r.opt.pids); err != nil {
		return s, err
	}
	s.bytes = r.loop.Received()
	s.messages = r.toMembers.Load()
	s.self, err = proc.Self()
	return s, err
}

// showProgress prints a line every second until ctx ends. The channel is closed after the
// last line.
func (r *run) showProgress(ctx context.Context) <-chan struct{} {
	done := make(chan struct{})
	go func() {
		defer close(done)
		tick := time.NewTicker(time.Second)
		defer tick.Stop()
		last := r.ledger.Progress()
		for {
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
			}
			p := r.ledger.Progress()
			fmt.Fprintf(r.stderr, "%6.1fs  sent %d  acknowledged %d (%d/s)  refused %d  delivered %d (%d/s)  pending %d\n",
				time.Since(r.began).Seconds(), p.Sent, p.Acked, p.Acked-last.Acked, p.Refused, p.Delivered, p.Delivered-last.Delivered, p.Pending())
			last = p
		}
	}()
	return done
}

func (r *run) lostConnection(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lostConnections++
	if r.lostConnections == 1 {
		r.firstLossReason = err.Error()
	}
}
