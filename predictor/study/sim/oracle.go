package sim

import "math"

// An OracleResult is the cheapest plan without a violation for a known load.
type OracleResult struct {
	BilledPodHours float64 `json:"billed_pod_h"`
	PodsStarted    int     `json:"pods_started"`
}

// Oracle plans with the whole load known. Pod i runs while the load needs at least i
// pods. It continues to run in gaps that are not longer than starting and draining.
// Headroom is the share of a pod's capacity that may be used.
func Oracle(t *Trace, capacity float64, s Settings, headroom float64) OracleResult {
	startup, drain := s.StartupSeconds/TickSeconds, s.DrainSeconds/TickSeconds
	load := t.Load[t.First:]
	need := make([]int, len(load))
	highest := 0
	for j, x := range load {
		need[j] = int(math.Ceil(x / capacity / headroom))
		highest = max(highest, need[j])
	}

	billedTicks, starts := 0, 0
	for pod := 1; pod <= highest; pod++ {
		if pod <= s.Min {
			billedTicks += len(need)
			continue
		}

		// The pod's current run lasts from firstTick to lastTick; both are -1 before its first run.
		// flush bills the run, including its start-up and drain.
		firstTick, lastTick := -1, -1
		flush := func() {
			if firstTick >= 0 {
				billedTicks += min(lastTick+1+drain, len(need)) - max(firstTick-startup, 0)
				starts++
			}
		}

		for j, n := range need {
			if n < pod {
				continue
			}
			if firstTick < 0 || j-lastTick-1 > startup+drain {
				flush()
				firstTick = j
			}
			lastTick = j
		}
		flush()
	}

	return OracleResult{BilledPodHours: round(podHours(float64(billedTicks)), 2), PodsStarted: starts}
}

func podHours(ticks float64) float64 { return ticks * TickSeconds / 3600 }
