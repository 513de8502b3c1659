package predictor

import (
	"math"
	"time"
)

// A history has the demand of the last steps, and the scheduled load of these steps.
type history struct {
	step      time.Duration
	limit     int       // steps that are kept
	next      time.Time // time of the next step; zero if there is no step yet
	load      []float64 // NaN: missing
	scheduled []float64 // scheduled load at that time, one row for each step; empty without inputs
}

// inputs returns the length of a row of scheduled.
func (h *history) inputs() int { return len(h.scheduled) / max(len(h.load), 1) }

// add appends the step at h.next, with its load y and its row of h.scheduled.
func (h *history) add(y float64, scheduledRow []float64) {
	if len(h.load) >= h.limit+h.limit/8+1 { // trim rarely, because it copies everything
		h.trim()
	}
	h.load = append(h.load, y)
	h.scheduled = append(h.scheduled, scheduledRow...)
	h.next = h.next.Add(h.step)
}

func (h *history) trim() {
	drop := len(h.load) - h.limit
	if drop <= 0 {
		return
	}
	inputs := h.inputs()
	h.load = append(h.load[:0], h.load[drop:]...)
	h.scheduled = append(h.scheduled[:0], h.scheduled[drop*inputs:]...)
}

// truncateAt removes the step at the given time and all later ones.
func (h *history) truncateAt(until time.Time) {
	if !h.next.After(until) {
		return
	}
	inputs := h.inputs()
	n := max(len(h.load)-int(h.next.Sub(until)/h.step), 0)
	h.load = h.load[:n]
	h.scheduled = h.scheduled[:n*inputs]
	h.next = until
}

// begin returns the time of the first step.
func (h *history) begin() time.Time { return h.next.Add(-time.Duration(len(h.load)) * h.step) }

// indexOf returns the index of a time. It may be outside the history.
func (h *history) indexOf(at time.Time) int { return int(at.Sub(h.begin()) / h.step) }

// samples counts the steps that are not missing.
func (h *history) samples() (n int) {
	for _, y := range h.load {
		if !math.IsNaN(y) {
			n++
		}
	}
	return n
}

// first returns the index of the first step that is not missing; len(h.load) if all
// are missing.
func (h *history) first() int {
	for i, y := range h.load {
		if !math.IsNaN(y) {
			return i
		}
	}
	return len(h.load)
}

// last returns the time of the newest step that is not missing; zero if all are
// missing.
func (h *history) last() time.Time {
	for i := len(h.load) - 1; i >= 0; i-- {
		if !math.IsNaN(h.load[i]) {
			return h.begin().Add(time.Duration(i) * h.step)
		}
	}
	return time.Time{}
}

// merge copies the samples of a history with the same step into the missing steps, or with overwrite into all steps.
func (h *history) merge(other *history, overwrite bool) {
	offset := h.indexOf(other.begin())
	n := h.inputs()
	for i, y := range other.load {
		at := offset + i
		if at < 0 || at >= len(h.load) || math.IsNaN(y) || !overwrite && !math.IsNaN(h.load[at]) {
			continue
		}
		h.load[at] = y
		if other.inputs() == n {
			copy(h.scheduled[at*n:], other.scheduled[i*n:(i+1)*n])
		}
	}
}
