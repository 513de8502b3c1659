package experience

import (
	"slices"
	"sort"
	"time"
)

// historyStep bounds the number of samples, because an edge without core tries to report more often.
const historyStep = time.Second

// history has the recent samples of an edge.
type history struct {
	newest  Sample
	samples []Sample // the oldest first
}

func (h *history) add(sample Sample) {
	h.newest = sample
	if len(h.samples) > 0 && sample.At.Sub(h.samples[len(h.samples)-1].At) < historyStep {
		return
	}

	h.samples = append(h.samples, sample)
	h.samples = h.samples[h.indexAt(quietWindow):]
}

// indexAt returns the newest sample that has at least a certain age, or else the oldest.
func (h *history) indexAt(age time.Duration) int {
	firstYounger := sort.Search(len(h.samples), func(i int) bool { return h.newest.At.Sub(h.samples[i].At) < age })
	return max(firstYounger-1, 0)
}

// last returns the counts of the window that ends now.
func (h *history) last(window time.Duration) Counts {
	return h.newest.Counts.Since(h.samples[h.indexAt(window)].Counts)
}

// hadUsers reports whether users are connected, or were in any sample.
func (h *history) hadUsers() bool {
	return h.newest.Users > 0 || slices.ContainsFunc(h.samples, func(sample Sample) bool { return sample.Users > 0 })
}
