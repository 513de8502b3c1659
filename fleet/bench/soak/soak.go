// Package soak is the command "barrage bench soak". SDK clients in every region send
// messages while the servers are exposed to failures, for a given time or until they are
// stopped. Then it checks every message: it must be acknowledged and in the log, and
// delivered to every member once and in order, or it must have been refused.
package soak

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/barrage-im/barrage/fleet/bench/checked"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/history"
	"github.com/barrage-im/barrage/protocol/ops/human"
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
	// Lost counts the acknowledged messages that are not in the log. It is nil if a log could not be read.
	Lost *int `json:"lost,omitempty"`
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
	// Viewers is how many of the clients only read. ViewerSilence is the longest time that one of them got no message.
	Viewers       int     `json:"viewers,omitempty"`
	ViewerSilence float64 `json:"viewer_silence_ms,omitempty"`
}

// Region is the result for the clients that first connected to one of the named servers.
type Region struct {
	Server       string  `json:"server"`
	Acknowledged int64   `json:"acknowledged"`
	P50          float64 `json:"ack_p50_ms"`
	P99          float64 `json:"ack_p99_ms"`
	// Silence is the longest time without an acknowledgement for any of the region's
	// clients. Like the percentiles, it is 0 if nothing was acknowledged.
	Silence float64 `json:"silence_ms"`
	// ViewerSilence is the longest time that one of its read-only clients got no message.
	ViewerSilence float64 `json:"viewer_silence_ms,omitempty"`
	// Ends are the servers that its clients are connected to at the end.
	Ends []string `json:"ends"`
}

// A run holds the clients of one soak test, and what they have observed.
type run struct {
	opt    options
	stderr io.Writer
	group  *checked.Group
	homes  []*home

	reconnects, moves atomic.Int64

	mu      sync.Mutex // guards the fields below
	errors  []string
	omitted int // number of errors that are not in the report
}

// A home is the group of clients that first connected to one server.
type home struct {
	server string

	mu             sync.Mutex // guards the fields below
	ackLatencies   *hdrhistogram.Histogram
	lastAckAt      time.Time // of an acknowledgement
	longestSilence time.Duration
}

// maxErrors is how many errors the report contains in full.
const maxErrors = 20

// runAndReport runs the clients until the time is over or ctx ends, and reports.
func runAndReport(ctx context.Context, opt options, stderr io.Writer) (*Report, error) {
	r := &run{opt: opt, stderr: stderr, group: checked.NewGroup(checked.Options{Padding: opt.filler})}
	defer r.group.Close()
	for _, urls := range opt.Regions.urls {
		r.homes = append(r.homes, &home{server: urls[0], ackLatencies: hdrhistogram.New(1, int64(time.Hour/time.Microsecond), 3)})
	}
	if err := r.joinAll(ctx); err != nil {
		return nil, err
	}
	fmt.Fprintf(stderr, "%6.1fs  %d clients send messages in %d rooms over %d servers\n", r.age(), opt.Clients, opt.Rooms, len(opt.Regions.urls))

	if opt.beside != nil {
		var beside sync.WaitGroup
		beside.Go(opt.beside)
		defer beside.Wait()
	}

	startedAt := time.Now()
	r.publish(ctx)
	elapsed := time.Since(startedAt)

	// Wait for pending messages even if ctx has ended.
	finishCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*protocol.MaxPublishTimeout+catchUp)
	defer cancel()
	r.finish(finishCtx)

	report := r.report(elapsed)
	r.reportViewers(report, startedAt, elapsed)
	if opt.History != "" {
		if err := checked.Save(opt.History, r.group.History.Events()); err != nil {
			return report, err
		}
	}
	return report, nil
}

func (r *run) age() float64 { return time.Since(r.group.Begin).Seconds() }

// joinAll connects every client and joins it to its room.
func (r *run) joinAll(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, r.opt.ConnectTimeout)
	defer cancel()
	members := make([]checked.MemberConfig, r.opt.Clients+r.opt.Viewers)
	for i := range members {
		members[i] = r.memberConfig(i)
	}
	return r.group.Join(ctx, members...)
}

// regionOf returns the region of client i. Consecutive clients are in consecutive rooms and regions.
// One region is skipped whenever the pairs would repeat, so that each room gets clients of all regions.
// With 2 rooms and 2 regions, clients 0 to 3 are in the rooms 0, 1, 0, 1 and the regions 0, 1, 1, 0.
func (r *run) regionOf(i int) int {
	n := len(r.opt.Regions.urls)
	period := r.opt.Rooms // the least common multiple
	for period%n != 0 {
		period += r.opt.Rooms
	}

	i %= n * r.opt.Rooms
	return (i + i/period) % n
}

func (r *run) memberConfig(i int) checked.MemberConfig {
	region := r.regionOf(i)
	name := fmt.Sprintf("soak-%d", i)
	room := fmt.Sprintf("%s%d", r.opt.Prefix, i%r.opt.Rooms)
	// The client's own region comes first.
	endpoints := slices.Concat(r.opt.Regions.urls[region:], r.opt.Regions.urls[:region])

	return checked.MemberConfig{
		Name: name, Room: room,
		Client: client.Config{
			Endpoints: slices.Concat(endpoints...), TLS: r.opt.tls, PublishTimeout: protocol.MaxPublishTimeout,
			Token:   func(context.Context) (string, error) { return r.opt.issuer.Issue(name) },
			OnState: r.countState,
		},
		OnResult: func(result checked.Result) {
			if result.Err != nil {
				r.noteError("%s was not acknowledged after %.1f s: %v", result.ID, time.Since(result.Began).Seconds(), result.Err)
				return
			}
			r.homes[region].acknowledged(result.Began)
		},
		OnGap: func(g client.Gap) {
			r.noteError("%s has a gap of %d messages in %s: %s", name, g.Count(), room, g.Reason)
		},
		OnRoomLost: func(err error) { r.noteError("%s can no longer stay in %s: %v", name, room, err) },
	}
}

func (r *run) countState(s client.State) {
	switch {
	case s.Phase == client.Connected && s.Moved:
		r.moves.Add(1)
	case s.Phase == client.Waiting:
		r.reconnects.Add(1)
	}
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

// publish publishes at the configured rate until the time is over.
func (r *run) publish(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, r.opt.Duration)
	defer cancel()

	now := time.Now()
	for _, h := range r.homes {
		h.lastAckAt = now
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
			fmt.Fprintf(r.stderr, "%6.1fs  %d sent, %d acknowledged, %d delivered\n", r.age(), r.group.Sent.Load(), r.group.Acked.Load(), r.group.Delivered.Load())
		case <-ticks.C:
			if r.group.Sent.Load() >= maxSent {
				fmt.Fprintf(r.stderr, "%6.1fs  stopping early: a run sends at most %d messages\n", r.age(), maxSent)
				return
			}
			r.group.Members[i%r.opt.Clients].Publish(ctx)
			i++
		}
	}
}

func (h *home) acknowledged(began time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	now := time.Now()
	h.longestSilence = max(h.longestSilence, now.Sub(h.lastAckAt))
	h.lastAckAt = now
	_ = h.ackLatencies.RecordValue(max(now.Sub(began).Microseconds(), 1)) // values above an hour are dropped
}

// finish waits for pending results, lets all clients catch up, and reads the logs.
func (r *run) finish(ctx context.Context) {
	r.group.Wait(ctx)
	heads, _ := r.group.PublishLast(ctx) // OnResult has noted the errors
	for _, m := range r.group.CatchUp(ctx, heads, catchUp) {
		r.noteError("%s has only received messages up to %d of %d in %s, %s after the end", m.Name, m.Joined.Position().Seq, heads[m.Room], m.Room, catchUp)
	}
	for _, err := range r.group.ReadLogs(ctx, heads) {
		r.noteError("%v", err)
	}
}

func (r *run) report(elapsed time.Duration) *Report {
	verdict := history.Check(r.group.History.Events())
	rep := &Report{
		Seconds: elapsed.Seconds(), Clients: len(r.group.Members), Rooms: r.opt.Rooms,
		Sent: r.group.Sent.Load(), Acknowledged: r.group.Acked.Load(), Delivered: r.group.Delivered.Load(),
		Reconnects: r.reconnects.Load(), Moves: r.moves.Load(), Errors: []string{}, Broken: []string{},
	}

	r.mu.Lock()
	rep.Errors = append(rep.Errors, r.errors...)
	if r.omitted > 0 {
		rep.Errors = append(rep.Errors, fmt.Sprintf("and %d more", r.omitted))
	}
	r.mu.Unlock()

	if len(verdict.NoLog) == 0 {
		rep.Lost = new(verdict.Counts[history.C4Lost])
	}
	if !verdict.OK() {
		rep.Broken = append(rep.Broken, verdict.String())
	}

	allTimes := hdrhistogram.New(1, int64(time.Hour/time.Microsecond), 3)
	for i, h := range r.homes {
		h.mu.Lock()
		allTimes.Merge(h.ackLatencies)
		region := Region{Server: h.server, Acknowledged: h.ackLatencies.TotalCount(), P50: ms(h.ackLatencies, 50), P99: ms(h.ackLatencies, 99), Silence: float64(h.longestSilence.Microseconds()) / 1e3}
		h.mu.Unlock()

		for j, m := range r.group.Members {
			if e := m.Client.State().Endpoint; r.regionOf(j) == i && !slices.Contains(region.Ends, e) {
				region.Ends = append(region.Ends, e)
			}
		}
		slices.Sort(region.Ends)
		rep.Regions = append(rep.Regions, region)
	}

	rep.P50 = ms(allTimes, 50)
	rep.P99 = ms(allTimes, 99)
	rep.Max = float64(allTimes.Max()) / 1e3
	return rep
}

func ms(h *hdrhistogram.Histogram, q float64) float64 {
	return float64(h.ValueAtPercentile(q)) / 1e3
}

// print writes the summary.
func (rep *Report) print(w io.Writer) error {
	var b strings.Builder
	fmt.Fprintf(&b, "%d sent, %d acknowledged, %d delivered in %.1f s; %d errors, %d promises broken; %d reconnects, %d moves\nacknowledged after %.1f ms (median), %.1f ms (99 %%), %.0f ms (longest)\n",
		rep.Sent, rep.Acknowledged, rep.Delivered, rep.Seconds, len(rep.Errors), len(rep.Broken), rep.Reconnects, rep.Moves, rep.P50, rep.P99, rep.Max)

	for _, region := range rep.Regions {
		fmt.Fprintf(&b, "  %s: %d acknowledged", region.Server, region.Acknowledged)
		if region.Acknowledged > 0 {
			fmt.Fprintf(&b, ", %.1f ms (median), %.1f ms (99 %%), longest silence %.0f ms", region.P50, region.P99, region.Silence)
		}
		if region.ViewerSilence > 0 {
			fmt.Fprintf(&b, "; longest silence of a viewer %.0f ms", region.ViewerSilence)
		}
		b.WriteByte('\n')
	}

	if rep.Viewers > 0 {
		fmt.Fprintf(&b, "  %s: longest silence %.0f ms\n", human.Count(rep.Viewers, "viewer", "viewers"), rep.ViewerSilence)
	}
	for _, l := range slices.Concat(rep.Broken, rep.Errors) {
		fmt.Fprintln(&b, "  "+l)
	}
	_, err := io.WriteString(w, b.String())
	return err
}
