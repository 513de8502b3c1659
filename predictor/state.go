package predictor

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"time"

	"github.com/barrage-im/barrage/protocol/ops/durable"
)

const (
	// costSuffix names the file with the cost of a connection, beside that of the history.
	costSuffix = ".cpu"
	// retryStoreAfter is shorter than the minute in which status counts errors, so a lasting failure is listed without a gap.
	retryStoreAfter = 30 * time.Second
)

// loadStored loads the stored history, if it is recent enough; otherwise it returns nil.
func (s *service) loadStored(due time.Time) *history {
	s.stateDeferred = false
	if s.cfg.State == "" {
		return nil
	}

	h, err := readSnapshot(s.cfg.State, s.sourceID(), s.cfg.Step, s.cfg.inputs())
	switch {
	case errors.Is(err, fs.ErrNotExist):
		s.log.Info("no stored state yet", "path", s.cfg.State)
		return nil
	case err != nil:
		s.m.errors.WithLabelValues(errorState).Inc()
		s.log.Warn("could not use the stored state; reading the history again", "path", s.cfg.State, "error", err)
		return nil
	case h.next.Sub(due) > maxClockError && !s.clockKnown:
		s.stateDeferred = true
		s.log.Warn("the stored state is from the future; keeping it until the source of the load has reported the wall-clock time", "path", s.cfg.State, "until", h.next)
		return nil
	case h.next.Sub(due) > maxClockError:
		s.m.errors.WithLabelValues(errorState).Inc()
		s.log.Warn("ignoring the part of the stored state that is from the future; check the clock", "path", s.cfg.State, "until", h.next)
	case due.Sub(h.next) >= time.Duration(s.cfg.length())*s.cfg.Step:
		s.log.Info("ignoring the stored state, because it is too old", "path", s.cfg.State, "until", h.next)
		return nil
	}

	h.limit = s.cfg.length()
	if s.cfg.inputs() > 0 && len(h.scheduled) == 0 {
		h.scheduled = s.calendar.schedule().AppendRows(nil, h.begin(), h.step, len(h.load))
	}
	s.log.Info("stored state", "path", s.cfg.State, "steps", len(h.load), "until", h.next)
	return h
}

func (s *service) restoreCost() {
	if s.cfg.State == "" {
		return
	}
	text, err := os.ReadFile(s.cfg.State + costSuffix)
	if err == nil {
		err = s.cost.restore(text)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.m.errors.WithLabelValues(errorState).Inc()
		s.log.Warn("could not use the stored cost of a connection; measuring it again", "path", s.cfg.State+costSuffix, "error", err)
	}
}

// retryArchive learns the history of a ConfigMap that could not be read at the start.
func (s *service) retryArchive(ctx context.Context) {
	if !s.archive.pending() {
		return
	}
	s.archive.sync(ctx, s.history, false)
	if !s.archive.pending() {
		s.learn()
	}
}

// store writes the history to its ConfigMap and its file, and schedules the next time.
func (s *service) store(ctx context.Context, now time.Time) {
	s.storeAt = now.Add(s.cfg.StateEvery)
	// Until the source has confirmed the wall-clock time, the history may have wrong times, and must not
	// replace the stored one.
	if !s.clockKnown || s.history.samples() == 0 {
		return
	}

	s.history.trim()
	archived := s.archive.pending() || s.archive.sync(ctx, s.history, true) // a pending one is retried with each step
	written := s.writeState()
	if !archived || !written {
		s.storeAt = now.Add(min(s.cfg.StateEvery, retryStoreAfter))
	}
}

// writeState returns false if the history's file could not be written.
func (s *service) writeState() bool {
	if s.cfg.State == "" {
		return true
	}

	err := durable.Write(s.cfg.State, 0o600, s.history.encode(s.sourceID()))
	if err == nil && s.cfg.CPU.PerPod > 0 {
		err = durable.Write(s.cfg.State+costSuffix, 0o600, s.cost.encode())
	}
	if err != nil {
		s.m.errors.WithLabelValues(errorState).Inc()
		s.log.Warn("could not store the state", "path", s.cfg.State, "error", err)
	}
	return err == nil
}
