package predictor

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/barrage-im/barrage/protocol/ops/schedule"
)

// A calendar has the events of the file and those of the admin API. If one of the two cannot be
// read, its previous events stay in force.
type calendar struct {
	// Set by newService, never changed.
	path, region string
	share        float64

	seen fileMark // owned by the caller of look

	mu                sync.Mutex // guards the fields below
	fromFile, fromAPI []schedule.Rule
	both              *schedule.Schedule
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
	return c.both
}

// replace replaces the events of one source, and returns how many of them are for this region.
func (c *calendar) replace(source *[]schedule.Rule, rules []schedule.Rule) (here int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	*source = rules
	c.both = schedule.New(slices.Concat(c.fromFile, c.fromAPI), c.region, c.share)
	return schedule.New(rules, c.region, c.share).Len()
}

// look reads the file again if it has changed, so an error in it is reported once.
func (c *calendar) look() (rules []schedule.Rule, changed bool, err error) {
	if c.path == "" {
		return nil, false, nil
	}
	var mark fileMark
	switch st, err := os.Stat(c.path); {
	case errors.Is(err, fs.ErrNotExist):
		mark.missing = true
	case err != nil:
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
	rules, changed, err := s.calendar.look()
	if err != nil {
		s.m.errors.WithLabelValues(errorEvents).Inc()
		s.log.Warn("could not read the schedule; the previous one stays in force", "error", err)
	}
	if changed {
		here := s.calendar.replace(&s.calendar.fromFile, rules)
		s.log.Info("schedule", "path", s.cfg.Events, "events", here, "of_other_regions", len(rules)-here)
	}
}

// CheckFiles reads the file of events. A predictor starts without it, but "barrage config check"
// reports it.
func (c Config) CheckFiles() error {
	if _, _, err := (&calendar{path: c.Events}).look(); err != nil {
		return fmt.Errorf("events: %w", err)
	}
	return nil
}
