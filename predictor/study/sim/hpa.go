package sim

import (
	"math"
	"slices"
)

// An HPA simulates autoscaling/v2 with one External or Object metric, an AverageValue
// target and the default behaviour: a tolerance of 10 %; scale-up by at most 100 % or 4
// pods in 15 s; scale-down to the highest recommendation of the last 300 s.
type HPA struct {
	target   float64 // load per pod
	min, max int
	recent   []int // recommendations, the newest last
}

const (
	hpaTolerance     = 0.1
	hpaStabilization = 300 / TickSeconds
	hpaMax           = 100_000
)

// NewHPA returns an HPA with this target load per pod.
func NewHPA(target float64, minPods int) *HPA {
	return &HPA{target: target, min: minPods, max: hpaMax}
}

// Step makes one decision. usage is the total of the metric, replicas the current scale.
func (h *HPA) Step(usage float64, replicas int) int {
	n := replicas
	want := n
	if math.Abs(usage/(h.target*float64(n))-1) > hpaTolerance {
		want = int(math.Ceil(usage / h.target))
	}
	if len(h.recent) > hpaStabilization {
		copy(h.recent, h.recent[1:])
		h.recent = h.recent[:hpaStabilization]
	}
	h.recent = append(h.recent, want)
	if want < n {
		// Scale down to the highest recommendation of the window, but never up.
		want = min(slices.Max(h.recent), n)
	}
	if want > n {
		want = min(want, max(2*n, n+4))
	}
	return min(max(want, h.min), h.max)
}
