package predictor

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"net/http"
	"os"
	"sync/atomic"
	"time"

	"github.com/barrage-im/barrage/protocol/format/schedule"
	"github.com/barrage-im/barrage/protocol/format/textfile"
	"github.com/barrage-im/barrage/protocol/ops/durable"
	"github.com/barrage-im/barrage/protocol/peer/outbound"
)

// feedTimeout limits a request for the events. A federation process may have to try several core nodes.
const feedTimeout = 15 * time.Second

// A feed copies the admin API's events from a federation process into the calendar. It stores the
// last response beside the state, for a restart while that process is away.
type feed struct {
	// Set by newService, never changed.
	cfg      Config
	calendar *calendar
	log      *slog.Logger
	m        *metrics

	// Owned by Run.
	inForce  []byte // the response whose events are in the calendar
	stored   []byte // the response that is on disk
	failures int    // consecutive failed requests

	readAt   atomic.Pointer[time.Time] // when the last good response came
	failover failover
}

// age returns the seconds since the events were last read; 0 if there is no feed.
func (f *feed) age() float64 {
	if f.cfg.EventsURL == "" {
		return 0
	}
	if at := f.readAt.Load(); at != nil {
		return time.Since(*at).Seconds()
	}
	return math.Inf(1)
}

func (f *feed) path() string { return f.cfg.State + ".events" }

// restore uses the stored response, if there is one. It must be called before Run.
func (f *feed) restore() {
	if f.cfg.EventsURL == "" || f.cfg.State == "" {
		return
	}
	text, err := os.ReadFile(f.path())
	if err == nil {
		err = f.use(text, f.path())
	}
	f.stored = f.inForce
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		f.m.errors.WithLabelValues(errorState).Inc()
		f.log.Warn("could not use the stored events", "path", f.path(), "error", err)
	}
}

// Run reads the events once per tick until ctx ends.
func (f *feed) Run(ctx context.Context) {
	if f.cfg.EventsURL == "" {
		return
	}

	// With a new connection each time, a Service's requests do not stick to one process.
	client := outbound.NewClient(outbound.Options{FollowRedirects: true, HTTP2: true, Timeout: feedTimeout, DisableKeepAlives: true})
	tick := time.NewTicker(f.cfg.Tick)
	defer tick.Stop()
	for {
		text, err := f.get(ctx, client)
		if err == nil {
			text, err = f.failover.update(text, f.cfg, f.log)
		}
		if err == nil {
			err = f.use(text, "events_url")
		}

		switch {
		case ctx.Err() != nil:
			return
		case err != nil:
			f.failed(err)
		default:
			f.succeeded()
		}

		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

func (f *feed) get(ctx context.Context, client *http.Client) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, f.cfg.EventsURL, nil)
	if err != nil {
		return nil, err
	}
	resp, err := client.Do(req)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }()

	text, err := textfile.ReadAll(resp.Body, schedule.MaxBytes)
	switch {
	case resp.StatusCode >= http.StatusInternalServerError:
		return nil, fmt.Errorf("%s: %.200s", resp.Status, bytes.TrimSpace(text))
	case resp.StatusCode != http.StatusOK:
		return nil, fmt.Errorf("%s; events_url must be /events on the ops listener of barrage federation", resp.Status)
	}
	return text, err
}

// use puts a response in force.
func (f *feed) use(text []byte, from string) error {
	if f.inForce != nil && bytes.Equal(text, f.inForce) {
		return nil
	}

	rules, skipped, err := schedule.ParseJSON(text)
	if err != nil {
		return err
	}
	if len(skipped) > 0 {
		f.m.errors.WithLabelValues(errorEvents).Inc()
		f.log.Warn("events of the admin API cannot be read and are left out; see barrage event list, or upgrade the predictor", "events", len(skipped), "first", skipped[0])
	}

	f.inForce = text
	here := f.calendar.replace(&f.calendar.fromAPI, rules)
	f.log.Info("events of the admin API", "from", from, "events", here, "of_other_regions", len(rules)-here)
	f.calendar.warn(f.log)
	return nil
}

func (f *feed) failed(err error) {
	f.m.errors.WithLabelValues(errorEvents).Inc()
	f.failures++
	if f.failures&(f.failures-1) == 0 { // log only the 1st, 2nd, 4th, 8th … failure
		if f.inForce == nil {
			f.log.Warn("could not read the events of the admin API; none of them are in force", "failures", f.failures, "error", err)
			return
		}
		f.log.Warn("could not read the events of the admin API; the previous ones stay in force", "failures", f.failures, "error", err)
	}
}

func (f *feed) succeeded() {
	if f.failures > 0 {
		f.log.Info("the events of the admin API can be read again")
	}
	f.failures = 0
	f.readAt.Store(new(time.Now()))

	if f.cfg.State == "" || bytes.Equal(f.inForce, f.stored) {
		return
	}
	if err := durable.Write(f.path(), 0o600, f.inForce); err != nil {
		f.m.errors.WithLabelValues(errorState).Inc()
		f.log.Warn("could not store the events", "path", f.path(), "error", err)
		return
	}
	f.stored = f.inForce
}
