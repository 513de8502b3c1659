package sim

import (
	"math"
	"strconv"
)

// Settings of the fleet: times in seconds, and numbers of pods.
type Settings struct {
	StartupSeconds int
	DrainSeconds   int
	Min            int
}

// A View is the input of a policy at a tick. It has no data from after the tick.
type View struct {
	Tick     int     // number since the beginning of the test
	Load     float64 // of the previous tick
	Metric   float64 // mean load of the previous four ticks
	Step     float64 // mean load of the step that has just ended
	StepDone bool    // a step has just ended, so Step is valid
	Replicas int
	Ready    int
}

// A Policy returns the wanted number of replicas.
type Policy func(v View) int

// A Result has the scores of a replay, rounded like those of the reference program.
type Result struct {
	ViolationMinutes int     `json:"slo_violation_minutes"` // minutes in which the load of a tick was above the capacity of the ready pods
	ViolationPct     float64 `json:"violation_pct"`
	UnderPodSeconds  float64 `json:"under_pod_s"`
	Overload         float64 `json:"overload_fraction"` // share of the load that was above the capacity
	Deepest          float64 `json:"deepest_shortage"`  // the largest such share in a tick
	BilledPodHours   float64 `json:"billed_pod_h"`
	OverPodSeconds   float64 `json:"over_pod_s"`
	MeanUtil         float64 `json:"mean_util"`
	ScaleEvents      int     `json:"scale_events"`
	PodsStarted      int     `json:"pods_started"`
	CostVsOracle     float64 `json:"cost_vs_oracle,omitempty"`
}

// A Replayed has the state of a policy's fleet at each tick.
type Replayed struct {
	Ready, Billed []int // pods
	Fleet         *Fleet
}

// ReplayAll replays the test part of the trace with several policies at the same time,
// tick by tick, so that they can share computations.
func ReplayAll(t *Trace, capacity float64, s Settings, policies ...Policy) []Replayed {
	const initialUtilisation = 0.7
	initialPods := max(s.Min, int(math.Ceil(t.Load[t.First]/capacity/initialUtilisation)))
	all := make([]Replayed, len(policies))
	for k := range all {
		all[k] = Replayed{make([]int, t.Ticks()), make([]int, t.Ticks()), newFleet(initialPods, s.StartupSeconds/TickSeconds, s.DrainSeconds/TickSeconds)}
	}

	for i := range t.Ticks() {
		j := t.First + i
		v := View{Tick: i, Load: t.Load[j-1], Metric: t.Metric(j)}
		v.Step, v.StepDone = t.Completed(j)
		for k, policy := range policies {
			r := &all[k]
			f := r.Fleet
			f.Tick(j)
			v.Replicas, v.Ready = f.Replicas(), f.Ready()
			f.Scale(j, max(s.Min, policy(v)))
			r.Ready[i], r.Billed[i] = f.Ready(), f.Billed()
		}
	}
	return all
}

// Score returns the cost and the violations of the replay.
func (r Replayed) Score(t *Trace, capacity float64) Result {
	return score(t.Load[t.First:], r.Ready, r.Billed, r.Fleet, capacity)
}

func score(load []float64, ready, billed []int, f *Fleet, capacity float64) Result {
	var missingPods, sparePods, unservedLoad, deepest, neededPods, billedPods, totalLoad float64
	minutes := 0
	violated := 0
	minuteIsShort := false
	for i, x := range load {
		need := x / capacity
		minuteIsShort = minuteIsShort || need > float64(ready[i])
		if i%metricTicks == metricTicks-1 { // the last tick of a minute
			minutes++
			if minuteIsShort {
				violated++
			}
			minuteIsShort = false
		}

		if need > float64(ready[i]) {
			deepest = max(deepest, 1-float64(ready[i])/need)
		}
		missingPods += max(0, need-float64(ready[i]))
		unservedLoad += max(0, x-float64(ready[i])*capacity)
		sparePods += max(0, float64(billed[i])-math.Ceil(need))
		neededPods += need
		billedPods += float64(billed[i])
		totalLoad += x
	}

	// Round the share to four significant digits.
	overload, _ := strconv.ParseFloat(strconv.FormatFloat(unservedLoad/totalLoad, 'g', 4, 64), 64)
	return Result{
		ViolationMinutes: violated, ViolationPct: round(100*float64(violated)/float64(minutes), 4),
		UnderPodSeconds: round(missingPods*TickSeconds, 1), Overload: overload, Deepest: round(deepest, 4),
		BilledPodHours: round(podHours(billedPods), 2), OverPodSeconds: round(sparePods*TickSeconds, 0),
		MeanUtil: round(neededPods/billedPods, 4), ScaleEvents: f.events, PodsStarted: f.started,
	}
}

// round rounds to this number of decimal places, ties to even.
func round(x float64, places int) float64 {
	r, err := strconv.ParseFloat(strconv.FormatFloat(x, 'f', places, 64), 64)
	if err != nil {
		return x
	}
	return r
}
