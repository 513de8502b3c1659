package predictor

import (
	"math"

	"github.com/barrage-im/barrage/predictor/capacity"
	"github.com/barrage-im/barrage/predictor/forecast"
	"github.com/barrage-im/barrage/predictor/habit"
)

// A planner determines the load for which capacity is needed.
type planner interface {
	// Fit learns from the complete steps before the first Want; NaN means missing.
	Fit(history []float64)
	// Step adds the sample of a further step.
	Step(load float64)
	// Want adds the load of the tick that has just ended, and returns the load for
	// which capacity is needed. NaN means that the load is not known. announced is the
	// highest load that is expected within the lead; the result covers it. powerless means
	// that asking for more pods would not bring any.
	Want(load, announced float64, powerless bool) float64
	// SetFleet sets the learnt load per pod, and the number of pods that serve; 0: not
	// known.
	SetFleet(perPod float64, ready int)
}

// newPlanner returns the capacity policy if the load per pod is configured, otherwise
// a quantile of the maximum. The policy makes its own forecasts, so another forecast
// method always uses the quantile.
func newPlanner(cfg Config, f *forecast.Forecast, forecastValid *bool, level int) (planner, error) {
	if cfg.Plan.PerPod == 0 || cfg.Forecast.Method != Ensemble {
		return &quantilePlanner{
			forecast: f, hasForecast: forecastValid, step: cfg.lead() - 1, level: level, perPod: cfg.Plan.PerPod, loadFactor: 1,
			lastWeek: habit.LastWeek{Interval: cfg.Step, Lead: cfg.Plan.Lead},
			ceiling:  habit.NewCeiling(cfg.Tick, cfg.Plan.Lead),
		}, nil
	}
	p := &podPlanner{cfg: cfg.capacity()}
	return p, p.resetPolicy()
}

// quantilePlanner requests a quantile of the highest load within the lead.
type quantilePlanner struct {
	forecast    *forecast.Forecast
	hasForecast *bool   // whether forecast is valid
	step        int     // index of the forecast's step at the end of the lead
	level       int     // index of the planned quantile
	perPod      float64 // as configured; 0: not known
	loadFactor  float64 // configured load per pod / learnt load per pod
	wanted      float64 // in the last tick with a known load, without loadFactor
	lastWeek    habit.LastWeek
	ceiling     *habit.Ceiling
}

func (p *quantilePlanner) Fit(history []float64) {
	p.ceiling.Fit(history, p.lastWeek.Interval)
	p.lastWeek = habit.LastWeek{Interval: p.lastWeek.Interval, Lead: p.lastWeek.Lead}
	p.lastWeek.Add(history...)
}

func (p *quantilePlanner) Step(load float64) { p.lastWeek.Add(load) }

// SetFleet increases the load if a pod can carry less than configured, because the
// autoscaler divides by the configured value.
func (p *quantilePlanner) SetFleet(perPod float64, _ int) {
	if perPod > 0 && p.perPod > 0 {
		p.loadFactor = p.perPod / perPod
	}
}

// Want is never below the current load.
func (p *quantilePlanner) Want(load, announced float64, _ bool) float64 {
	want := announced
	if *p.hasForecast {
		want = max(want, p.forecast.Maximum[p.step][p.level])
	}

	p.ceiling.Observe(load)
	p.ceiling.Announce(announced)
	if !math.IsNaN(load) {
		mayAdd, mayKeep := p.ceiling.Limits(p.lastWeek.Rise())
		ceiling := max(mayAdd, min(p.wanted, mayKeep))
		want = min(max(want, load), ceiling)
		p.wanted = want
	}
	return want * p.loadFactor
}

// podPlanner requests the number of pods that the capacity policy has chosen, converted to
// a load. An autoscaler with an AverageValue of per_pod converts it back to that
// number. If the number of ready pods is not known, it assumes that pods serve one
// lead after they were wanted.
type podPlanner struct {
	cfg    capacity.Config
	policy *capacity.Policy
	wanted []int   // the pods requested in each tick of the last lead, oldest first; wanted[0] pods have had time to start
	perPod float64 // learnt load per pod; 0: use the configured one
	ready  int     // pods that serve; 0: not known
}

// SetFleet sets what is known about the fleet.
func (p *podPlanner) SetFleet(perPod float64, ready int) {
	p.perPod, p.ready = perPod, ready
	p.policy.SetPerPod(perPod)
}

func (p *podPlanner) resetPolicy() (err error) {
	p.policy, err = capacity.New(p.cfg)
	p.wanted = nil
	if err == nil && p.perPod > 0 {
		p.policy.SetPerPod(p.perPod)
	}
	return err
}

func (p *podPlanner) Fit(history []float64) {
	if p.resetPolicy() == nil { // the same configuration was valid before
		p.policy.Fit(history)
	}
}

// Step does nothing, because the policy learns from the ticks.
func (*podPlanner) Step(float64) {}

func (p *podPlanner) Want(load, announced float64, powerless bool) float64 {
	t := capacity.Tick{Load: load, Announced: announced, Powerless: powerless}
	leadTicks := int((p.cfg.Startup + p.cfg.Tick - 1) / p.cfg.Tick)
	if n := len(p.wanted); n > 0 {
		t.Replicas = p.wanted[n-1]
		if n >= leadTicks {
			t.Ready = min(p.wanted[0], t.Replicas)
		}
		if p.ready > 0 {
			t.Ready = p.ready
		}
	}

	d := p.policy.Decide(t)
	p.wanted = append(p.wanted, d.Replicas)
	if len(p.wanted) > leadTicks {
		p.wanted = p.wanted[1:]
	}

	if math.IsNaN(load) && t.Replicas == 0 && announced == 0 {
		return 0 // the load has never been known
	}
	return float64(d.Replicas) * p.cfg.PerPod // the autoscaler's target is the configured load
}

// capacity returns the configuration of the capacity policy.
func (c Config) capacity() capacity.Config {
	p := capacity.Default()
	p.Tick = c.Tick
	p.Step = c.Step
	p.Seasons = c.seasons()
	p.Startup = c.Plan.Lead
	p.Drain = c.Plan.Drain
	p.PerPod = c.Plan.PerPod
	p.MaxShortage = c.Plan.Short / 100
	p.MinReplicas = 1
	return p
}
