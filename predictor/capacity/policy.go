// Package capacity decides how many pods a load needs, early enough for new pods to
// start.
//
// It forecasts the distribution of the maximum load in three windows: the tick in
// which a pod started now begins to serve, all ticks before that, and the ticks until
// a pod removed now could be gone and replaced. It then chooses the number of pods
// with the lowest expected cost, where a tick with too few pods has a price (the
// newsvendor model). It never chooses fewer pods than the current load needs. The
// package is pure: no clock, no I/O, and the same calls give the same bits.
package capacity

import (
	"math"
	"time"

	"github.com/barrage-im/barrage/predictor/habit"
	"github.com/barrage-im/barrage/predictor/series"
)

// A Tick is what is known at the time of a decision.
type Tick struct {
	Load     float64 // of the tick that just ended; NaN: not known
	Replicas int     // of the last decision, including pods that are starting
	Ready    int     // pods that serve
	// Announced is the highest load that a schedule or a recurring show predicts for the time until a new pod is ready.
	// The decision always covers it. For a while after that load has arrived, few additional pods are allowed.
	Announced float64
	// Powerless means that asking for more pods would not bring any: the fleet is at its maximum, or nobody carries out
	// the decisions. The price of a shortage then stays as it is.
	Powerless bool
}

// A Decision is the number of pods to run, and its basis.
type Decision struct {
	Replicas int
	// Peak is the median of the maximum load from now until shortly after pods
	// started now begin to serve. High is the load that Replicas can carry.
	Peak, High float64
	Fresh      bool // the load was known, and there were enough samples for a forecast
}

// A Policy makes one decision in each tick. It is not safe for concurrent use.
type Policy struct {
	set PolicySet
}

// New returns a policy without any samples. Until it has enough of them, it follows
// the current load.
func New(cfg Config) (*Policy, error) {
	b, err := NewPolicySet(cfg)
	if err != nil {
		return nil, err
	}
	return &Policy{*b}, nil
}

// Fit learns from a history. Its last step ends where the tick of the first Decide
// begins. NaN means missing.
func (p *Policy) Fit(history []float64) { p.set.Fit(history) }

// Decide adds one tick and returns a decision. It never scales down because of a load
// that is unknown, negative or infinite.
func (p *Policy) Decide(t Tick) Decision {
	p.set.Observe(t.Load)
	return p.set.Decide(0, t)
}

// SetPerPod sets the load that one pod can carry from now on. Invalid values are
// ignored.
func (p *Policy) SetPerPod(load float64) {
	if usable(load) && load > 0 {
		p.set.deciders[0].perPod = load
	}
}

// A PolicySet is several policies that share one forecast. Studies use it to compare
// many prices.
type PolicySet struct {
	forecaster *forecaster

	// These are the distributions of the maximum load in the three windows of the package comment.
	atStartup     tail // the tick in which a new pod begins to serve
	beforeStartup tail // the ticks before it
	untilReplaced tail // the ticks until a removed pod could be replaced

	reserve  tail    // distribution of the load around its calm level
	recent   float64 // mean load of the last minute
	highest  float64 // highest load of the last minute
	usual    float64 // the load that a reactive autoscaler would provide for
	peak     float64 // median of untilReplaced
	fresh    bool    // the tails are up to date
	outliers series.Outliers
	doubted  bool // the newest load may be wrong, so nothing was learnt from it
	lastWeek habit.LastWeek
	deciders []*decider
}

// NewPolicySet returns a set with the policy of cfg, and one more policy for each further
// price. Everything else is the same for all of them.
func NewPolicySet(cfg Config, prices ...float64) (*PolicySet, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}

	lead := cfg.ticks(cfg.Startup)
	replacedAfter := lead + cfg.ticks(cfg.Drain)
	b := &PolicySet{forecaster: newForecaster(int(cfg.Step/cfg.Tick), cfg.Seasons, window{lead, lead}, window{0, lead - 1}, window{0, replacedAfter})}
	b.lastWeek = habit.LastWeek{Interval: cfg.Tick, Lead: cfg.Startup}
	b.outliers = series.NewOutliers(cfg.Tick)

	b.deciders = append(b.deciders, newDecider(cfg))
	for _, price := range prices {
		cfg.ShortageCost = price
		if err := cfg.Validate(); err != nil {
			return nil, err
		}
		b.deciders = append(b.deciders, newDecider(cfg))
	}
	return b, nil
}

// Fit learns from a history, like Policy.Fit.
func (b *PolicySet) Fit(history []float64) {
	cfg := b.deciders[0].cfg
	steps := repaired(history, cfg.Step)
	compareFrom := len(steps)*b.forecaster.perStep - int(comparisonPeriod/cfg.Tick)
	b.forecaster.seed(steps, cfg.Noise, func(i int, load float64) {
		b.outliers.Doubts(load) // only so that it learns the usual loads; the history is already repaired
		b.updateCeilings(load)
		if i < compareFrom {
			return
		}

		b.updateTails()
		if b.fresh {
			for _, c := range b.deciders {
				c.compareStrategies(b, load)
			}
		}
	})
	b.updateTails()
}

// Observe adds the load of the tick that has just ended. Call it before the Decide
// calls of the same tick.
func (b *PolicySet) Observe(load float64) {
	b.doubted = usable(load) && b.outliers.Doubts(load)
	b.fresh = usable(load) && !b.doubted
	if !b.fresh {
		b.forecaster.miss()
		b.updateCeilings(math.NaN())
		return
	}

	b.forecaster.observe(load)
	b.updateCeilings(load)
	b.updateTails()
}

func (b *PolicySet) updateCeilings(load float64) {
	b.lastWeek.Add(load)
	for _, c := range b.deciders {
		c.ceiling.Observe(load)
	}
}

// updateTails updates the tails from the newest forecast.
func (b *PolicySet) updateTails() {
	cfg := &b.deciders[0].cfg
	b.recent = b.forecaster.recent(cfg.ticks(time.Minute))
	b.highest = b.forecaster.highest(cfg.ticks(time.Minute))
	b.fresh = b.forecaster.models[0].tail(&b.atStartup) && b.forecaster.models[1].tail(&b.beforeStartup) && b.forecaster.models[2].tail(&b.untilReplaced)
	if b.fresh {
		b.forecaster.reserve.tail(&b.reserve)
		b.usual = max(b.forecaster.highest(cfg.ticks(usualWindow)), b.atStartup.quantile(0.5))
		b.peak = b.untilReplaced.quantile(0.5)
	}
}

// Decide returns the decision of policy i. t.Load must be the observed load.
func (b *PolicySet) Decide(i int, t Tick) Decision { return b.deciders[i].decide(b, t) }

// repaired replaces missing values and outliers by the last value before them. Missing
// values at the beginning are dropped.
func repaired(y []float64, step time.Duration) []float64 {
	out := make([]float64, 0, len(y))
	outliers := series.NewOutliers(step)
	for _, v := range y {
		if !usable(v) || outliers.Doubts(v) {
			if len(out) == 0 {
				continue
			}
			v = out[len(out)-1]
		}
		out = append(out, v)
	}
	return out
}

// maxLoad limits a load, because the square of a larger one would lose precision.
const maxLoad = 1e15

func usable(v float64) bool { return v >= 0 && v <= maxLoad }
