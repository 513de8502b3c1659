package capacity

import (
	"fmt"
	"math"
)

// PerPod learns how much load one pod can carry. It uses how loaded the ready pods
// were, and whether any of them was overloaded.
//
// A pod that is not overloaded at load u can carry at least u; an overloaded one can
// carry less. Both kinds of samples are counted in bins of equal ratio, and old
// samples count less. The estimate is the load with the lowest weight of
// contradicting samples: good ones above it and overloaded ones below it. Overloaded
// samples weigh more, because too high an estimate hurts users, and too low a one
// only costs pods. The configured load counts as samples on both of its sides, so
// that a few real samples change the estimate only a little. The estimate always
// stays within a factor of 9.7 of the configured load. If no pod was ever
// overloaded, it is not known how much more a pod could carry. The estimate then only
// grows to loads that were observed.
type PerPod struct {
	configured       float64
	good, overloaded [podBins]float64
	sampleWeight     float64
	samples          int
}

const (
	podBins    = 231 // 115 below the configured load, and 115 above; podRatio^115 is 9.7
	podRatio   = 1.02
	overWeight = 5.0    // good samples that weigh as much as one overloaded sample
	priorPods  = 20.0   // weight of the configured load, in samples on each side
	keepPods   = 0.9999 // halves a sample's weight after 29 hours of ticks
)

// NewPerPod starts with the configured load, which must be positive.
func NewPerPod(configured float64) (*PerPod, error) {
	if !(configured > 0 && configured <= maxLoad) {
		return nil, fmt.Errorf("capacity: per pod %v: use the load that one pod carries, above 0 and at most %v", configured, maxLoad)
	}
	p := &PerPod{configured: configured, sampleWeight: 1}
	mid := podBins / 2
	p.good[mid], p.overloaded[mid+1] = priorPods, priorPods/overWeight
	return p, nil
}

// Observe adds one tick: the load of all ready pods together, and whether any of them
// was overloaded (it refused load, or its latency exceeded its limit). Ticks without
// pods or without a valid load are ignored.
func (p *PerPod) Observe(load float64, ready int, overloaded bool) {
	if ready < 1 || !usable(load) || load == 0 {
		return
	}

	at := float64(podBins/2) + math.Log(load/float64(ready)/p.configured)/math.Log(podRatio)
	i := int(math.Min(math.Max(math.Round(at), 0), podBins-1))
	p.samples++
	// Giving new samples more weight has the same effect as reducing all old ones.
	p.sampleWeight /= keepPods
	if overloaded {
		p.overloaded[i] += p.sampleWeight
	} else {
		p.good[i] += p.sampleWeight
	}

	if p.sampleWeight > 1e100 {
		for i := range p.good {
			p.good[i] /= p.sampleWeight
			p.overloaded[i] /= p.sampleWeight
		}
		p.sampleWeight = 1
	}
}

// Load returns the load that one pod can carry.
func (p *PerPod) Load() float64 {
	// If a pod can carry bins up to i, good samples above i and overloaded ones up to
	// i contradict this.
	wrong := 0.0
	for _, w := range p.good {
		wrong += w
	}

	lowest, at := math.Inf(1), podBins/2
	for i := range podBins {
		wrong += overWeight*p.overloaded[i] - p.good[i]
		// If several bins are equally good, use the nearest to the configured load.
		if wrong < lowest || wrong == lowest && i <= podBins/2 {
			lowest, at = wrong, i
		}
	}
	return p.configured * math.Pow(podRatio, float64(at-podBins/2))
}

// Samples returns the number of samples so far.
func (p *PerPod) Samples() int { return p.samples }
