package cmd

import (
	"errors"
	"fmt"
	"math"
	"time"

	"gonum.org/v1/gonum/stat"

	"github.com/barrage-im/barrage/predictor/capacity"
	"github.com/barrage-im/barrage/predictor/habit"
	"github.com/barrage-im/barrage/predictor/study/sim"
	"github.com/barrage-im/barrage/protocol/format/schedule"
)

// metricTicks is the number of ticks over which the metric of serve-lines is averaged.
const metricTicks = 4

// tickEstimator computes the load of each tick from the running mean of four ticks: the new
// tick is the tick that left the mean plus four times the change of the mean. Errors in
// the assumed first ticks decrease slowly.
type tickEstimator struct {
	lastMetric  float64
	recentTicks [metricTicks]float64
	n           int
}

// tickDecay is the share by which each tick is moved towards the mean, so that errors
// decrease.
const tickDecay = 0.05

// If the metric falls by more than resetFactor, the estimates start again. The errors left over from the
// high load would otherwise be larger than the new load.
const resetFactor = 10

func (o *tickEstimator) next(metric float64) float64 {
	if o.n == 0 || metric < o.lastMetric/resetFactor {
		o.lastMetric = metric
		for i := range o.recentTicks {
			o.recentTicks[i] = metric
		}
	}

	i := o.n % metricTicks
	v := max(0, o.recentTicks[i]+metricTicks*(metric-o.lastMetric))
	v += tickDecay * (metric - v)
	o.recentTicks[i] = v
	o.lastMetric = metric
	o.n++
	return v
}

// prices of a tick with too few pods, in pods, for the frontier of the policy.
func prices() (list []float64) {
	for e := 0.0; e <= 4.5; e += 0.25 {
		list = append(list, math.Pow(10, e))
	}
	return list
}

// policyOf returns the configuration of the policy for a replay.
func policyOf(t *sim.Trace, perPod float64, s sim.Settings) capacity.Config {
	c := capacity.Default()
	c.Tick = sim.TickSeconds * time.Second
	c.Step = time.Duration(t.StepSeconds) * time.Second
	c.Seasons = t.Seasons
	c.Startup = time.Duration(s.StartupSeconds) * time.Second
	c.Drain = time.Duration(s.DrainSeconds) * time.Second
	c.PerPod = perPod
	c.MinReplicas = s.Min
	return c
}

// replayedPolicies are capacity policies that get the load of a replay. Like the service, they prepare for habits:
// sudden rises of the load that recur every day or week.
type replayedPolicies struct {
	set     *capacity.PolicySet
	habits  *habit.Finder
	perStep int // ticks in a step of the history

	begun     bool      // observe has been called
	step      []float64 // loads of the ticks in the unfinished step
	load      float64   // load of the newest tick
	expected  float64   // load that the habits predict
	announced float64   // load that announced events predict
}

// newReplayedPolicies fits a policy for cfg, and one for each price, to a history that begins at start.
func newReplayedPolicies(cfg capacity.Config, start time.Time, zone *time.Location, history []float64, prices ...float64) (*replayedPolicies, error) {
	set, err := capacity.NewPolicySet(cfg, prices...)
	if err != nil {
		return nil, err
	}

	p := &replayedPolicies{set: set, habits: habit.New(start, zone, cfg.Step, cfg.Startup), perStep: int(cfg.Step / cfg.Tick)}
	set.Fit(history)
	p.habits.Add(history...)
	p.expected = p.habits.Expected()
	return p, nil
}

// loadZone returns the time zone of regular shows, or nil for an empty name.
func loadZone(name string) (*time.Location, error) {
	if name == "" {
		return nil, nil
	}
	zone, err := schedule.LoadZone(name)
	if err != nil {
		return nil, fmt.Errorf("timezone %w", err)
	}
	return zone, nil
}

// observe begins a tick, with the load of the one before. NaN means that it is not known.
func (p *replayedPolicies) observe(load float64) {
	p.load = load
	if !p.begun { // the first load belongs to the history, which the policies have already learnt
		p.begun = true
		return
	}

	p.set.Observe(p.load)
	p.step = append(p.step, p.load)
	if len(p.step) == p.perStep {
		p.habits.Add(stat.Mean(p.step, nil))
		p.step = p.step[:0]
		p.expected = p.habits.Expected()
	}
}

func (p *replayedPolicies) decide(i, replicas, ready int) capacity.Decision {
	return p.set.Decide(i, capacity.Tick{Load: p.load, Replicas: replicas, Ready: ready, Announced: max(p.expected, p.announced)})
}

// replayPredictor replays the default predictor next to the HPA, and one with each fixed price.
func (o *simulateOptions) replayPredictor(t *sim.Trace, perPod float64, s sim.Settings, prices ...float64) (policyResult, error) {
	cfg := policyOf(t, perPod, s)
	cfg.MinReplicas = 1 // as in the service: the HPA has the minimum
	all, err := newReplayedPolicies(cfg, t.Start, t.Zone, t.History, prices...)
	if err != nil {
		return policyResult{}, err
	}

	policies := make([]sim.Policy, 1+len(prices))
	for i := range policies {
		planned := 0
		policies[i] = sim.Predictive(s.Rules(), perPod, func(v sim.View) int {
			if i == 0 { // the policies share one forecast, which must observe each tick only once
				all.observe(v.Load)
				all.announced = o.Events.floor(t, s, v.Tick)
			}
			planned = all.decide(i, planned, v.Ready).Replicas
			return planned
		})
	}
	return replayPolicies("barrage", t, perPod, s, policies...), nil
}

// linePolicy answers the lines of a conversation with Trace.
type linePolicy struct {
	*replayedPolicies
	ticks tickEstimator
}

func newLinePolicy(o lineOpening) (*linePolicy, error) {
	c := policyOf(&sim.Trace{StepSeconds: o.Step, Seasons: o.Periods}, o.Capacity, sim.Settings{StartupSeconds: o.Startup, DrainSeconds: o.Drain, Min: o.Min})
	c.Tick = time.Duration(o.Tick) * time.Second
	zone, err := loadZone(o.Timezone)
	if err != nil {
		return nil, err
	}
	if zone != nil && o.Start.IsZero() {
		return nil, errors.New("timezone without start: give the time of the history's first sample")
	}

	p, err := newReplayedPolicies(c, o.Start, zone, o.History)
	return &linePolicy{replayedPolicies: p}, err
}

func (l *linePolicy) respond(q lineQuestion) (any, error) {
	load := math.NaN()
	if q.Metric != nil {
		load = l.ticks.next(*q.Metric)
	}
	l.observe(load)
	d := l.decide(0, q.Replicas, q.Ready)
	return struct {
		Desired  int     `json:"desired"`
		Forecast float64 `json:"forecast"`
	}{d.Replicas, d.Peak}, nil
}
