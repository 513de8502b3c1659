package sim

import (
	"cmp"
	"math"
	"slices"
)

// A Frontier has the results of one policy at several settings, cheapest first. The settings trade cost against
// violations, which are minutes with too few pods.
type Frontier []Result

// Sweep replays the policy at each setting.
func Sweep(t *Trace, capacity float64, s Settings, settings []float64, policy func(setting float64) Policy) Frontier {
	var policies []Policy
	for _, k := range settings {
		policies = append(policies, policy(k))
	}
	return NewFrontier(t, capacity, s, ReplayAll(t, capacity, s, policies...))
}

// NewFrontier returns a frontier from replays of one policy at several settings.
func NewFrontier(t *Trace, capacity float64, s Settings, replays []Replayed) Frontier {
	best := Oracle(t, capacity, s, 1)
	var f Frontier
	for _, p := range replays {
		r := p.Score(t, capacity)
		r.CostVsOracle = round(r.BilledPodHours/best.BilledPodHours, 4)
		f = append(f, r)
	}
	slices.SortStableFunc(f, byCost)
	return f
}

func byCost(a, b Result) int { return cmp.Compare(a.BilledPodHours, b.BilledPodHours) }

// efficient drops each result for which there is a cheaper one with no more violations.
func (f Frontier) efficient() (kept Frontier) {
	for _, r := range slices.SortedStableFunc(slices.Values(f), byCost) {
		if len(kept) == 0 || r.ViolationPct < kept[len(kept)-1].ViolationPct {
			kept = append(kept, r)
		}
	}
	return kept
}

// sameService is the factor by which violations may differ and still count as equal. Where shortages cannot be
// avoided, an HPA may double its cost to prevent just 2 % of its violations. Compared with that setting,
// any other policy would look unfairly cheap.
const sameService = 1.1

// Matching returns the percentage to pass to CostAt, to compare the frontier with another policy that violates pct % of
// the minutes. That is pct, or the frontier's lowest percentage if no setting reaches pct, multiplied by sameService.
func (f Frontier) Matching(pct float64) float64 {
	lowest := math.Inf(1)
	for _, r := range f {
		lowest = min(lowest, r.ViolationPct)
	}
	return round(sameService*max(pct, lowest), 4)
}

// CostAt returns the lowest cost, relative to the oracle's, at which at most pct % of the
// minutes are violated. It interpolates log-linearly between two settings. ok is false if
// no setting reaches pct.
func (f Frontier) CostAt(pct float64) (cost float64, ok bool) {
	lowest := math.Inf(1)
	for i, r := range f {
		before := lowest
		lowest = min(lowest, r.ViolationPct)
		if lowest > pct {
			continue
		}
		if i == 0 {
			return r.CostVsOracle, true
		}

		// Setting i is the first to reach pct, so interpolate between it and the previous one.
		// Adding 1e-3 keeps the logarithms finite if there are no violations.
		logBefore := math.Log(before + 1e-3)
		logAfter := math.Log(lowest + 1e-3)
		share := 1.0
		if logBefore > logAfter {
			share = (logBefore - math.Log(pct+1e-3)) / (logBefore - logAfter)
		}
		from := f[i-1].CostVsOracle
		return round(from+share*(r.CostVsOracle-from), 4), true
	}
	return 0, false
}
