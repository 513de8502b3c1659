package predictor

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/barrage-im/barrage/protocol/format/schedule"
)

// A calendar has the events of the file and those of the admin API. If one of the two cannot be
// read, its previous events stay in force.
type calendar struct {
	// Set by newService, never changed.
	path, region string
	share        float64

	seen fileMark // the file at its last reading; owned by the caller of readIfChanged

	mu                sync.Mutex // guards the fields below
	fromFile, fromAPI []schedule.Rule
	combined          *schedule.Schedule
	fileRead          bool      // whether the file has been read since the start
	brokenSince       time.Time // zero: the file can be read
}

type fileMark struct {
	at      time.Time
	size    int64
	missing bool
}

// schedule returns the events that are in force.
func (c *calendar) schedule() *schedule.Schedule {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.combined
}

// replace replaces the events of one source, and returns how many of them are for this region.
func (c *calendar) replace(source *[]schedule.Rule, rules []schedule.Rule) (here int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	*source = rules
	c.combined = schedule.New(slices.Concat(c.fromFile, c.fromAPI), c.region, c.share)
	return schedule.New(rules, c.region, c.share).Len()
}

// warn logs what is probably a mistake, such as a show that is in both sources.
func (c *calendar) warn(log *slog.Logger) {
	c.mu.Lock()
	rules := slices.Concat(c.fromFile, c.fromAPI)
	c.mu.Unlock()
	for _, text := range schedule.Warnings(rules, time.Now()) {
		log.Warn("check the announced events", "problem", text)
	}
}

// noteFile records whether the file could be read, and reports whether it ever could.
func (c *calendar) noteFile(ok bool) (ever bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if ok {
		c.fileRead = true
		c.brokenSince = time.Time{}
	} else if c.brokenSince.IsZero() {
		c.brokenSince = time.Now()
	}
	return c.fileRead
}

// fileAge returns for how many seconds the file has been unreadable; +Inf if it was never read.
func (c *calendar) fileAge() float64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.brokenSince.IsZero():
		return 0
	case !c.fileRead:
		return math.Inf(1)
	}
	return time.Since(c.brokenSince).Seconds()
}

// eventsAge returns the age of the source of events that is most out of date.
func (s *service) eventsAge() float64 { return max(s.feed.age(), s.calendar.fileAge()) }

// readIfChanged reads the file again if it has changed, so an error in it is reported once.
func (c *calendar) readIfChanged() (rules []schedule.Rule, changed bool, err error) {
	if c.path == "" {
		return nil, false, nil
	}

	var mark fileMark
	switch st, err := os.Stat(c.path); {
	case errors.Is(err, fs.ErrNotExist):
		mark.missing = true
	case err != nil:
		c.seen = fileMark{} // read it again when it is back
		return nil, false, err
	default:
		mark.at, mark.size = st.ModTime(), st.Size()
	}

	if mark == c.seen {
		return nil, false, nil
	}
	c.seen = mark

	if mark.size == 0 && !mark.missing { // another process may be writing it
		return nil, false, fmt.Errorf("%s is empty; for an empty schedule write: events: []", c.path)
	}
	rules, err = schedule.ReadFile(c.path)
	return rules, err == nil, err
}

// readEvents reads the file of events if it has changed.
func (s *service) readEvents() {
	rules, changed, err := s.calendar.readIfChanged()
	if err != nil {
		s.m.errors.WithLabelValues(errorEvents).Inc()
		if s.calendar.noteFile(false) {
			s.log.Warn("could not read the schedule; the previous one stays in force", "error", err)
		} else {
			s.log.Warn("could not read the schedule; none of its events are in force", "error", err)
		}
	}

	if changed {
		here := s.calendar.replace(&s.calendar.fromFile, rules)
		s.log.Info("schedule", "path", s.cfg.Events, "events", here, "of_other_regions", len(rules)-here)
		s.calendar.noteFile(true)
		s.calendar.warn(s.log)
	}
}

// checkEvents reads the file of events. A predictor starts without it, but "barrage config check"
// reports it.
func (c Config) checkEvents() (warnings []string, err error) {
	rules, _, err := (&calendar{path: c.Events}).readIfChanged()
	if errors.Is(err, os.ErrNotExist) {
		return []string{fmt.Sprintf("events: %v; the predictor starts without them", err)}, nil
	}
	if err != nil {
		return nil, fmt.Errorf("events: %w", err)
	}

	now := time.Now()
	warnings = schedule.Warnings(rules, now)
	if ended := schedule.Ended(rules, now); len(ended) > 0 {
		warnings = append(warnings, fmt.Sprintf("%s is over (%d of %d events are); check its dates, unless you keep it for the forecast to learn from", ended[0], len(ended), len(rules)))
	}
	return warnings, nil
}
