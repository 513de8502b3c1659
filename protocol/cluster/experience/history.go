package experience

import (
	"sort"
	"time"
)

const (
	// historyLength covers the longest comparison of findLockout.
	historyLength = (1 + earlierWindows) * longWindow
	// historyStep bounds the number of samples, because an edge without core tries to report more often.
	historyStep = time.Second
)

// history has the recent samples of an edge.
type history struct {
	started time.Time
	newest  Sample
	samples []Sample // the oldest first
}

func (h *history) add(sample Sample) {
	h.newest = sample
	if len(h.samples) == 0 {
		h.started = sample.At
	} else if sample.At.Sub(h.samples[len(h.samples)-1].At) < historyStep {
		return
	}

	h.samples = append(h.samples, sample)
	h.samples = h.samples[h.indexAt(historyLength):]
}

func (h *history) uptime() time.Duration { return h.newest.At.Sub(h.started) }

// indexAt returns the newest sample that has at least a certain age, or else the oldest.
func (h *history) indexAt(age time.Duration) int {
	firstYounger := sort.Search(len(h.samples), func(i int) bool { return h.newest.At.Sub(h.samples[i].At) < age })
	return max(firstYounger-1, 0)
}

func (h *history) countsAt(age time.Duration) Counts { return h.samples[h.indexAt(age)].Counts }

// last returns the counts of the window that ends now.
func (h *history) last(window time.Duration) Counts { return h.newest.Counts.Since(h.countsAt(window)) }

// earlier returns the counts of the nth window before the last. They are zero if the edge had not started yet.
func (h *history) earlier(window time.Duration, n int) Counts {
	end := time.Duration(n) * window
	return h.countsAt(end).Since(h.countsAt(end + window))
}
