package predictor

import (
	"math"
	"time"

	"github.com/barrage-im/barrage/predictor/capacity"
	"github.com/barrage-im/barrage/predictor/forecast"
	"github.com/barrage-im/barrage/predictor/habit"
)

// A planner determines the load for which capacity is needed.
type planner interface {
	// Fit learns from the complete steps before the first Want; NaN means missing.
	Fit(history []float64)
	// Want adds the load of the tick that has just ended, and returns the load for
	// which capacity is needed. NaN means that the load is not known. announced is the
	// highest load that is expected within the lead; the result covers it. For powerless,
	// see capacity.Tick.
	Want(load, announced float64, powerless bool) float64
	// SetFleet sets the learnt load per pod, and the number of pods that serve; 0: not
	// known.
	SetFleet(perPod float64, ready int)
}

// newPlanner returns the capacity policy if the load per pod is configured, otherwise
// a quantile of the maximum. The policy makes its own forecasts, so another forecast
// method always uses the quantile.
func newPlanner(cfg Config, f *forecast.Forecast, made *bool, level int) (planner, error) {
	if cfg.Plan.PerPod == 0 || cfg.Forecast.Method != Ensemble {
		return &peak{
			forecast: f, made: made, step: cfg.lead() - 1, level: level, perPod: cfg.Plan.PerPod, more: 1, tick: cfg.Tick,
			surge: habit.NewSurgeCeiling(cfg.Tick, cfg.Plan.Lead),
		}, nil
	}
	p := &pods{cfg: cfg.capacity()}
	return p, p.renew()
}

// peak requests a quantile of the highest load within the lead.
type peak struct {
	forecast *forecast.Forecast
	made     *bool // whether forecast is valid
	step     int   // lead in steps, less 1
	level    int
	perPod   float64 // as configured; 0: not known
	more     float64 // configured load per pod / learnt load per pod
	tick     time.Duration
	ceiling  habit.Ceiling
	surge    *habit.SurgeCeiling
}

func (*peak) Fit([]float64) {}

// SetFleet increases the load if a pod can carry less than configured, because the
// autoscaler divides by the configured value.
func (p *peak) SetFleet(perPod float64, _ int) {
	if perPod > 0 && p.perPod > 0 {
		p.more = p.perPod / perPod
	}
}

// Want is never below the current load.
func (p *peak) Want(load, announced float64, _ bool) float64 {
	want := announced
	if *p.made {
		want = max(want, p.forecast.Maximum[p.step][p.level])
	}
	if !math.IsNaN(load) {
		want = min(max(want, load), p.ceiling.Pass(p.tick, load, announced), max(announced, p.surge.Observe(load)))
	}
	return want * p.more
}

// pods requests the number of pods that the capacity policy has chosen, converted to
// a load. An autoscaler with an AverageValue of per_pod converts it back to that
// number. If the number of ready pods is not known, pods assumes that pods serve one
// lead after they were wanted.
type pods struct {
	cfg    capacity.Config
	policy *capacity.Policy
	wanted []int   // by tick, for one lead; the oldest pods are ready
	perPod float64 // learnt load per pod; 0: use the configured one
	ready  int     // pods that serve; 0: not known
}

// SetFleet sets what is known about the fleet.
func (p *pods) SetFleet(perPod float64, ready int) {
	p.perPod, p.ready = perPod, ready
	p.policy.SetPerPod(perPod)
}

func (p *pods) renew() (err error) {
	p.policy, err = capacity.New(p.cfg)
	p.wanted = nil
	if err == nil && p.perPod > 0 {
		p.policy.SetPerPod(p.perPod)
	}
	return err
}

func (p *pods) Fit(history []float64) {
	if p.renew() == nil { // the same configuration was valid before
		p.policy.Fit(history)
	}
}

func (p *pods) Want(load, announced float64, powerless bool) float64 {
	t := capacity.Tick{Load: load, Announced: announced, Powerless: powerless}
	lead := int((p.cfg.Startup + p.cfg.Tick - 1) / p.cfg.Tick)
	if n := len(p.wanted); n > 0 {
		t.Replicas = p.wanted[n-1]
		if n >= lead {
			t.Ready = min(p.wanted[0], t.Replicas)
		}
		if p.ready > 0 {
			t.Ready = p.ready
		}
	}

	d := p.policy.Decide(t)
	p.wanted = append(p.wanted, d.Replicas)
	if len(p.wanted) > lead {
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
