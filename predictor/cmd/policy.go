package cmd

import (
	"math"
	"time"

	"github.com/barrage-im/barrage/predictor/capacity"
	"github.com/barrage-im/barrage/predictor/study/sim"
)

// metricTicks is the number of ticks over which a replay's metric is averaged.
const metricTicks = 4

// ticksOf computes the load of each tick from the running mean of four ticks: the new
// tick is the tick that left the mean plus four times the change of the mean. Errors in
// the assumed first ticks decrease slowly.
type ticksOf struct {
	last float64
	four [metricTicks]float64
	n    int
}

// forgetTicks is the share by which each tick is moved towards the mean, so that errors
// decrease.
const forgetTicks = 0.05

func (o *ticksOf) next(metric float64) float64 {
	if o.n == 0 {
		o.last = metric
		for i := range o.four {
			o.four[i] = metric
		}
	}
	i := o.n % metricTicks
	v := max(0, o.four[i]+metricTicks*(metric-o.last))
	v += forgetTicks * (metric - v)
	o.four[i], o.last = v, metric
	o.n++
	return v
}

// prices of a tick with too few pods, in pods, for the frontier of the policy.
func prices() (list []float64) {
	for e := 0.0; e <= 4.5; e += 0.15 {
		list = append(list, math.Pow(10, e))
	}
	return list
}

// policyOf returns the configuration of the policy for a replay.
func policyOf(t *sim.Trace, perPod float64, s sim.Settings) capacity.Config {
	c := capacity.Default()
	c.Tick, c.Step = sim.TickSeconds*time.Second, time.Duration(t.StepSeconds)*time.Second
	c.Seasons = t.Seasons
	c.Startup, c.Drain = time.Duration(s.StartupSeconds)*time.Second, time.Duration(s.DrainSeconds)*time.Second
	c.PerPod, c.MinReplicas = perPod, s.Min
	return c
}

// own replays the capacity policy with the default configuration and at each price.
func (o *simulateOptions) own(t *sim.Trace, perPod float64, s sim.Settings) (policyResult, error) {
	r := policyResult{Name: "barrage"}
	set, err := capacity.NewPolicySet(policyOf(t, perPod, s), prices()...)
	if err != nil {
		return r, err
	}
	set.Fit(t.History)
	var ticks ticksOf
	var load float64
	policies := make([]sim.Policy, 0, 1+len(prices()))
	for i := range cap(policies) {
		policies = append(policies, func(v sim.View) (int, bool) {
			if i == 0 { // once per tick, for the first policy
				load = ticks.next(v.Metric)
				if v.Tick > 0 { // the history ends with the tick before the first
					set.Observe(load)
				}
			}
			return set.Decide(i, capacity.Tick{Load: load, Replicas: v.Replicas, Ready: v.Ready}).Replicas, true
		})
	}
	replays := sim.ReplayAll(t, perPod, s, policies...)
	r.Plotted, r.ready = replays[0].Score(t, perPod), replays[0].Ready
	r.Frontier = sim.NewFrontier(t, perPod, s, replays[1:])
	return r, nil
}

// linePolicy answers the lines of a conversation with Trace.
type linePolicy struct {
	set   *capacity.PolicySet
	ticks ticksOf
}

func newLinePolicy(o lineOpening) (*linePolicy, error) {
	c := policyOf(&sim.Trace{StepSeconds: o.Step, Seasons: o.Periods}, o.Capacity, sim.Settings{StartupSeconds: o.Startup, DrainSeconds: o.Drain, Min: o.Min})
	c.Tick = time.Duration(o.Tick) * time.Second
	b, err := capacity.NewPolicySet(c)
	if err != nil {
		return nil, err
	}
	b.Fit(o.History)
	return &linePolicy{set: b}, nil
}

func (l *linePolicy) answer(q lineQuestion) (any, error) {
	t := capacity.Tick{Load: math.NaN(), Replicas: q.Replicas, Ready: q.Ready}
	if q.Metric != nil {
		t.Load = l.ticks.next(*q.Metric)
	}
	if l.ticks.n > 1 || q.Metric == nil { // the history ends with the tick before the first
		l.set.Observe(t.Load)
	}
	d := l.set.Decide(0, t)
	return struct {
		Desired  int     `json:"desired"`
		Forecast float64 `json:"forecast"`
	}{d.Replicas, d.Peak}, nil
}
