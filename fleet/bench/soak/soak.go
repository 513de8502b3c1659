// Package soak is the command "barrage bench soak". SDK clients in every region send
// messages while the servers are exposed to failures, for a given time or until they are
// stopped. Then it checks every message: it must be acknowledged and in the log, and
// delivered to every member once and in order, or it must have been refused.
package soak

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/history"
)

// Limits of a run.
const (
	maxDuration = 2 * time.Hour
	maxClients  = 2000
	// maxSent bounds the history, which is kept in memory. Each message needs about 200
	// bytes, and the same again for each of its readers.
	maxSent = 2_000_000
	// catchUp is how long clients may take at the end to receive the rest of the log.
	catchUp = 30 * time.Second
)

// Report is the result of a run. Times are in milliseconds.
type Report struct {
	Seconds      float64 `json:"seconds"`
	Clients      int     `json:"clients"`
	Rooms        int     `json:"rooms"`
	Sent         int64   `json:"sent"`
	Acknowledged int64   `json:"acknowledged"`
	Delivered    int64   `json:"delivered"`
	// Errors are what an application would have noticed: refused publishes, publishes
	// without a known outcome, and rooms and clients that were lost permanently.
	Errors []string `json:"errors"`
	// Broken are the broken promises: messages that were lost, duplicated or out of
	// order.
	Broken     []string `json:"broken"`
	Reconnects int64    `json:"reconnects"` // connections that were lost and replaced
	Moves      int64    `json:"moves"`      // working connections that were moved
	P50        float64  `json:"ack_p50_ms"`
	P99        float64  `json:"ack_p99_ms"`
	Max        float64  `json:"ack_max_ms"` // the longest wait for an acknowledgement
	Regions    []Region `json:"regions"`
}

// Region is the result for the clients that first connected to one of the named servers.
type Region struct {
	Server       string  `json:"server"`
	Acknowledged int64   `json:"acknowledged"`
	P50          float64 `json:"ack_p50_ms"`
	P99          float64 `json:"ack_p99_ms"`
	// Silence is the longest time without an acknowledgement for any of the region's
	// clients.
	Silence float64 `json:"silence_ms"`
	// Ends are the servers that its clients are connected to at the end.
	Ends []string `json:"ends"`
}

// A run is the state of one run.
type run struct {
	opt    options
	stderr io.Writer
	begin  time.Time
	record *history.Recorder

	members []*member
	homes   []*home

	sent, acked, delivered, reconnects, moves atomic.Int64

	mu      sync.Mutex // guards the fields below
	errors  []string
	omitted int // number of errors that are not in the report
}

// A home is the group of clients that first connected to one server.
type home struct {
	server string

	mu      sync.Mutex // guards the fields below
	times   *hdrhistogram.Histogram
	last    time.Time // of an acknowledgement
	silence time.Duration
}

// A member is one client in one room: it reads and publishes.
type member struct {
	run  *run
	home *home
	name string
	room string
	conn *client.Client
	in   *client.Room
	sent int
}

// maxErrors is how many errors the report contains in full.
const maxErrors = 20

// account runs the clients until the time is over or ctx ends, and reports.
func account(ctx context.Context, opt options, stderr io.Writer) (*Report, error) {
	r := &run{opt: opt, stderr: stderr, begin: time.Now()}
	r.record = history.NewRecorder(func() int64 { return int64(time.Since(r.begin)) })
	defer r.close()
	for _, urls := range opt.Regions.urls {
		r.homes = append(r.homes, &home{server: urls[0], times: hdrhistogram.New(1, int64(time.Hour/time.Microsecond), 3)})
	}
	if err := r.enter(ctx); err != nil {
		return nil, err
	}
	fmt.Fprintf(stderr, "%6.1fs  %d clients send messages in %d rooms over %d servers\n", r.age(), len(r.members), opt.Rooms, len(opt.Regions.urls))
	if opt.beside != nil {
		var beside sync.WaitGroup
		beside.Go(opt.beside)
		defer beside.Wait()
	}
	talked := time.Now()
	r.talk(ctx)
	elapsed := time.Since(talked)
	// Wait for pending messages even if ctx has ended.
	end, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*protocol.MaxPublishTimeout+catchUp)
	defer cancel()
	r.finish(end)
	report := r.report(elapsed)
	if opt.History != "" {
		if err := r.save(opt.History); err != nil {
			return report, err
		}
	}
	return report, nil
}

func (r *run) age() float64 { return time.Since(r.begin).Seconds() }

func (r *run) close() {
	var all sync.WaitGroup
	for _, m := range r.members {
		if m != nil {
			all.Go(func() { _ = m.conn.Close() }) // the report is complete
		}
	}
	all.Wait()
}

// enter connects every client and joins it to its room.
func (r *run) enter(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, r.opt.Patience)
	defer cancel()
	r.members = make([]*member, r.opt.Clients)
	errs := make([]error, r.opt.Clients)
	gate := make(chan struct{}, 16)
	var all sync.WaitGroup
	for i := range r.members {
		all.Go(func() {
			gate <- struct{}{}
			defer func() { <-gate }()
			r.members[i], errs[i] = r.member(ctx, i)
		})
	}
	all.Wait()
	return errors.Join(errs...)
}

func (r *run) member(ctx context.Context, i int) (*member, error) {
	n := len(r.opt.Regions.urls)
	m := &member{run: r, home: r.homes[i%n], name: fmt.Sprintf("soak-%d", i), room: fmt.Sprintf("%s%d", r.opt.Prefix, i/n%r.opt.Rooms)}
	endpoints := slices.Concat(r.opt.Regions.urls[i%n:], r.opt.Regions.urls[:i%n])
	conn, err := client.Dial(ctx, client.Config{
		Endpoints: slices.Concat(endpoints...), TLS: r.opt.tls, PublishTimeout: protocol.MaxPublishTimeout,
		Token:   func(context.Context) (string, error) { return r.opt.issuer.Issue(m.name) },
		OnState: m.state,
	})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", m.name, err)
	}
	m.conn = conn
	r.record.Add(history.Event{Kind: history.Join, Client: m.name, Room: m.room})
	m.in, err = conn.Join(ctx, m.room, client.JoinOptions{}, client.Events{OnMessages: m.receive, OnGap: m.gap, OnState: m.roomState})
	if err != nil {
		return nil, errors.Join(fmt.Errorf("join %s to %s: %w", m.name, m.room, err), conn.Close())
	}
	return m, nil
}

func (m *member) state(s client.State) {
	switch {
	case s.Phase == client.Connected && s.Moved:
		m.run.moves.Add(1)
	case s.Phase == client.Waiting:
		m.run.reconnects.Add(1)
	}
}

func (m *member) roomState(s client.RoomState) {
	if s.Joined {
		m.run.record.Add(history.Event{Kind: history.Reconnect, Client: m.name, Room: m.room})
	}
	if s.Err != nil {
		m.run.noteError("%s can no longer stay in %s: %v", m.name, m.room, s.Err)
	}
}

func (m *member) receive(list []client.Message) {
	m.run.delivered.Add(int64(len(list)))
	for _, msg := range list {
		m.run.record.Add(history.Event{Kind: history.Deliver, Client: m.name, Room: m.room, Epoch: msg.Epoch, Seq: msg.Seq, ID: identity(msg)})
	}
}

func (m *member) gap(g client.Gap) {
	m.run.noteError("%s has a gap of %d messages in %s: %s", m.name, g.Count(), m.room, g.Reason)
	m.run.record.Add(history.Event{Kind: history.Gap, Client: m.name, Room: m.room, Epoch: g.Epoch, First: g.First, Last: g.Last, Reason: g.Reason})
}

// noteError records an error that an application would have noticed.
func (r *run) noteError(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.errors) < maxErrors {
		r.errors = append(r.errors, fmt.Sprintf("%.1fs: ", r.age())+fmt.Sprintf(format, args...))
	} else {
		r.omitted++
	}
}

// talk publishes at the configured rate until the time is over.
func (r *run) talk(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, r.opt.Duration)
	defer cancel()
	now := time.Now()
	for _, h := range r.homes {
		h.last = now
	}
	progress := time.NewTicker(time.Second)
	defer progress.Stop()
	ticks := time.NewTicker(time.Duration(float64(time.Second) / (r.opt.Rate * float64(r.opt.Rooms))))
	defer ticks.Stop()
	for i := 0; ; {
		select {
		case <-ctx.Done():
			return
		case <-progress.C:
			fmt.Fprintf(r.stderr, "%6.1fs  %d sent, %d acknowledged, %d delivered\n", r.age(), r.sent.Load(), r.acked.Load(), r.delivered.Load())
		case <-ticks.C:
			if r.sent.Load() < maxSent {
				r.members[i%len(r.members)].publish()
				i++
			}
		}
	}
}

// nextMessage makes the member's next message and records it as sent. Its key is its id.
func (m *member) nextMessage() client.Message {
	m.sent++
	id := fmt.Sprintf("%s/%d", m.name, m.sent)
	m.run.record.Add(history.Event{Kind: history.Send, Client: m.name, Room: m.room, User: m.name, Key: id, ID: id})
	m.run.sent.Add(1)
	return client.Message{Key: id, Kind: "chat", Text: id + m.run.opt.filler}
}

// publish sends one message. The SDK retries it under its key until it has a result.
func (m *member) publish() {
	msg := m.nextMessage()
	began := time.Now()
	err := m.in.PublishAsync(msg, func(ack client.Ack, err error) { m.settle(msg.Key, began, ack, err) })
	if err != nil {
		m.settle(msg.Key, began, client.Ack{}, err)
	}
}

func (m *member) settle(id string, began time.Time, ack client.Ack, err error) {
	r := m.run
	if err == nil {
		r.acked.Add(1)
		m.home.acknowledged(began)
		r.record.Add(history.Event{Kind: history.Ack, Client: m.name, Room: m.room, User: m.name, Key: id, ID: id, Seq: ack.Seq, Epoch: ack.Epoch})
		return
	}
	r.noteError("%s was not acknowledged after %.1f s: %v", id, time.Since(began).Seconds(), err)
	kind := history.Unknown
	var refused *protocol.Error
	if !errors.Is(err, client.ErrOutcomeUnknown) && (errors.As(err, &refused) || errors.Is(err, client.ErrNotSent) || errors.Is(err, client.ErrFull)) {
		kind = history.Refused
	}
	r.record.Add(history.Event{Kind: kind, Client: m.name, Room: m.room, ID: id})
}

func (h *home) acknowledged(began time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	now := time.Now()
	h.silence = max(h.silence, now.Sub(h.last))
	h.last = now
	_ = h.times.RecordValue(max(now.Sub(began).Microseconds(), 1)) // values above an hour are dropped
}

// open returns how many publishes have no result yet.
func (r *run) open() int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.sent.Load() - r.acked.Load() - int64(len(r.errors)) - int64(r.omitted)
}

// finish waits for pending results, lets all clients catch up, and reads the logs.
func (r *run) finish(ctx context.Context) {
	poll(ctx, func() bool { return r.open() <= 0 })
	heads := map[string]uint64{}
	first := map[string]*member{}
	for _, m := range r.members {
		if first[m.room] == nil {
			first[m.room] = m
		}
	}
	for _, m := range first {
		m.publishLast(ctx, heads)
	}
	catching, cancel := context.WithTimeout(ctx, catchUp)
	defer cancel()
	for _, m := range r.members {
		if !poll(catching, func() bool { return m.in.Position().Seq >= heads[m.room] }) {
			r.noteError("%s has only received messages up to %d of %d in %s, %s after the end", m.name, m.in.Position().Seq, heads[m.room], m.room, catchUp)
		}
		r.record.Add(history.Event{Kind: history.End, Client: m.name, Room: m.room})
	}
	for room, m := range first {
		if err := r.readLog(ctx, m.conn, room, heads[room]); err != nil {
			r.noteError("read the log of %s: %v", room, err)
		}
	}
}

// publishLast publishes one more message, whose seq is the head of the log. Replicas may
// lag, so they cannot be asked for it.
func (m *member) publishLast(ctx context.Context, heads map[string]uint64) {
	msg := m.nextMessage()
	began := time.Now()
	ack, err := m.in.Publish(ctx, msg)
	m.settle(msg.Key, began, ack, err)
	heads[m.room] = ack.Seq
}

// readLog reads the history of a room from a replica that has reached head.
func (r *run) readLog(ctx context.Context, conn *client.Client, room string, head uint64) error {
	for from := uint64(0); ; { // 0 is the oldest
		var page client.Page
		var err error
		read := poll(ctx, func() bool {
			page, err = conn.History(ctx, room, client.HistoryOptions{From: from, Limit: protocol.MaxHistory})
			return err == nil && page.Head >= head
		})
		if !read {
			return fmt.Errorf("from %d: %w", from, errors.Join(err, ctx.Err()))
		}
		if from == 0 {
			r.record.Add(history.Event{Kind: history.Log, Room: room, Epoch: page.Epoch, First: page.First, Last: page.Head})
		}
		for _, m := range page.Messages {
			r.record.Add(history.Event{Kind: history.Final, Room: room, Epoch: page.Epoch, Seq: m.Seq, ID: identity(m)})
			from = m.Seq + 1
		}
		if !page.More || len(page.Messages) == 0 {
			return nil
		}
	}
}

// poll calls done repeatedly until it returns true or ctx ends.
func poll(ctx context.Context, done func() bool) bool {
	for !done() {
		select {
		case <-ctx.Done():
			return done()
		case <-time.After(20 * time.Millisecond):
		}
	}
	return true
}

func (r *run) report(elapsed time.Duration) *Report {
	checked := history.Check(r.record.Events())
	rep := &Report{
		Seconds: elapsed.Seconds(), Clients: len(r.members), Rooms: r.opt.Rooms,
		Sent: r.sent.Load(), Acknowledged: r.acked.Load(), Delivered: r.delivered.Load(),
		Reconnects: r.reconnects.Load(), Moves: r.moves.Load(), Errors: []string{}, Broken: []string{},
	}
	r.mu.Lock()
	rep.Errors = append(rep.Errors, r.errors...)
	if r.omitted > 0 {
		rep.Errors = append(rep.Errors, fmt.Sprintf("and %d more", r.omitted))
	}
	r.mu.Unlock()
	if !checked.OK() {
		rep.Broken = append(rep.Broken, checked.String())
	}
	all := hdrhistogram.New(1, int64(time.Hour/time.Microsecond), 3)
	for i, h := range r.homes {
		h.mu.Lock()
		all.Merge(h.times)
		reg := Region{Server: h.server, Acknowledged: h.times.TotalCount(), P50: ms(h.times, 50), P99: ms(h.times, 99), Silence: float64(h.silence.Microseconds()) / 1e3}
		h.mu.Unlock()
		for j, m := range r.members {
			if e := m.conn.State().Endpoint; j%len(r.homes) == i && !slices.Contains(reg.Ends, e) {
				reg.Ends = append(reg.Ends, e)
			}
		}
		slices.Sort(reg.Ends)
		rep.Regions = append(rep.Regions, reg)
	}
	rep.P50, rep.P99, rep.Max = ms(all, 50), ms(all, 99), float64(all.Max())/1e3
	return rep
}

func ms(h *hdrhistogram.Histogram, q float64) float64 {
	return float64(h.ValueAtPercentile(q)) / 1e3
}

func (r *run) save(path string) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	return errors.Join(history.Encode(f, r.record.Events()), f.Close())
}

// print writes the summary.
func (rep *Report) print(w io.Writer) error {
	var b strings.Builder
	fmt.Fprintf(&b, "%d sent, %d acknowledged, %d delivered in %.1f s; %d errors, %d promises broken; %d reconnects, %d moves\nacknowledged after %.1f ms (median), %.1f ms (99 %%), %.0f ms (longest)\n",
		rep.Sent, rep.Acknowledged, rep.Delivered, rep.Seconds, len(rep.Errors), len(rep.Broken), rep.Reconnects, rep.Moves, rep.P50, rep.P99, rep.Max)
	for _, g := range rep.Regions {
		fmt.Fprintf(&b, "  %s: %d acknowledged, %.1f ms (median), %.1f ms (99 %%), longest silence %.0f ms\n", g.Server, g.Acknowledged, g.P50, g.P99, g.Silence)
	}
	for _, l := range slices.Concat(rep.Broken, rep.Errors) {
		fmt.Fprintln(&b, "  "+l)
	}
	_, err := io.WriteString(w, b.String())
	return err
}
