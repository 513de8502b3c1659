package capacity

import (
	"cmp"
	"math"
	"time"

	"github.com/barrage-im/barrage/predictor/habit"
)

// The price of a shortage is the number of unnecessary pods that cost as much as having too few pods for one tick.
// minShort and maxShort limit Config.MaxShortage, the accepted share of minutes with too few pods.
const (
	minPrice, maxPrice = 1, 1e5
	minShort, maxShort = 0.0001, 0.1
	firstPrice         = 300
	// priceRate is how fast the price follows the shortages, in powers of ten. Five
	// minutes with too few pods raise it by a factor of ten.
	priceRate = 0.2
	// maxPricePerPod limits the learnt price, in multiples of the usual number of pods. If
	// shortages come as a surprise, no price prevents them.
	maxPricePerPod = 60
	// usualOver is about how many ticks the usual number of pods is averaged over.
	usualOver = 5000
	// settlingHeadroom is the least that is provided after an expected step, as a multiple of the load.
	settlingHeadroom = 1.05
)

// A decider decides for one policy. It has what that policy has learnt in addition to
// the forecast.
type decider struct {
	cfg                 Config
	perPod              float64 // load that one pod can carry
	price               float64 // current price of a shortage, in pods
	allowance           float64 // pods that may be removed now, see shrink
	ticks               int     // ticks of the current minute so far
	hadShortage         bool    // the current minute had too few pods in some tick
	usualPods           float64 // usual number of pods
	last                Decision
	replicasBeforeDoubt int // replicas before the load came into doubt; 0: it is not in doubt

	ceiling *habit.Ceiling
	minPods int // pods that the announced load needs

	strategy    strategy                // how pods are chosen at present: from the forecasts, or reactively
	simulations [strategies]*simulation // one for each strategy, to compare their costs
}

func newDecider(cfg Config) *decider {
	c := &decider{cfg: cfg, perPod: cfg.PerPod, price: cmp.Or(cfg.ShortageCost, firstPrice), ceiling: habit.NewCeiling(cfg.Tick, cfg.Startup)}
	for i := range c.simulations {
		c.simulations[i] = newSimulation(cfg.ticks(cfg.Startup), cfg.ticks(cfg.Drain))
	}
	return c
}

// decide returns the number of pods for a tick whose load the set has already observed.
func (c *decider) decide(set *PolicySet, t Tick) Decision {
	c.announce(set, t.Announced)
	switch {
	case !usable(t.Load):
		return c.keepPods(t.Replicas)
	case set.doubted:
		// The load is so high that it may be a wrong sample. Add pods for it, but remember the earlier number.
		c.replicasBeforeDoubt = cmp.Or(c.replicasBeforeDoubt, t.Replicas)
		return c.keepPods(max(t.Replicas, c.podsFor(t.Load)))
	case c.replicasBeforeDoubt > 0:
		// The doubt is over. If the sample was wrong, drop the pods that were added for it, regardless of MaxScaleDown.
		t.Replicas = min(t.Replicas, max(c.replicasBeforeDoubt, c.podsFor(t.Load)))
		c.replicasBeforeDoubt = 0
	}

	c.adjustPrice(t)
	need := c.need(set)
	d := Decision{Peak: t.Load, Fresh: set.fresh}
	if d.Fresh {
		c.compareStrategies(set, t.Load)
		d.Peak = set.peak
		if simulated := c.simulations[c.strategy]; simulated.previousReplicas == t.Replicas {
			// This simulation has just decided for the same fleet.
			d.Replicas = simulated.replicas
			c.allowance = simulated.allowance
		} else {
			d.Replicas = c.choose(set, c.strategy, t.Replicas, need, &c.allowance)
		}
	} else {
		d.Replicas = c.shrink(t.Replicas, need, &c.allowance)
	}

	d.High = float64(d.Replicas) * c.perPod
	c.last = d
	return d
}

// announce sets the limits that follow from an announced load. They are needed because the forecasts
// are too high or too low for a while after that load has arrived.
func (c *decider) announce(set *PolicySet, announced float64) {
	c.ceiling.Announce(announced)
	if c.ceiling.Settling() {
		announced = max(announced, settlingHeadroom*set.highest)
	}
	c.minPods = c.podsFor(announced)
}

// keepPods is the decision without a load to learn from: no pod is removed.
func (c *decider) keepPods(replicas int) Decision {
	c.last.Fresh = false
	c.last.Replicas = max(c.last.Replicas, replicas, c.minPods)
	c.last.High = float64(c.last.Replicas) * c.perPod
	return c.last
}

// compareStrategies lets each strategy decide for a simulated fleet of its own, and changes to the one
// whose pods and shortages have cost less.
func (c *decider) compareStrategies(set *PolicySet, load float64) {
	need := c.need(set)
	keep := 1 - c.cfg.Tick.Seconds()/comparisonPeriod.Seconds()
	for i, fleet := range c.simulations {
		if fleet.ticks == 0 {
			fleet.scale(need)
			continue
		}
		fleet.evaluate(load/c.perPod, c.price, keep)
		fleet.scale(c.choose(set, strategy(i), fleet.replicas, need, &fleet.allowance))
	}

	// Switching to the reactive strategy requires a clear saving. Once it is in use, any saving is enough.
	limit := c.simulations[forecasting].cost()
	if c.strategy == forecasting {
		limit *= 1 - savingToSwitch
	}
	c.strategy = forecasting
	if c.simulations[reactive].cost() < limit {
		c.strategy = reactive
	}
}

// need is the number of pods for the load of the last minute, or for what is announced.
func (c *decider) need(set *PolicySet) int { return max(c.minPods, c.podsFor(set.recent)) }

// podsFor is the number of pods for a load, within the limits.
func (c *decider) podsFor(load float64) int {
	n := math.Ceil(load / c.perPod)
	return c.withZoneReserve(int(min(n, maxReplicas)))
}

// withZoneReserve adds pods, so that enough remain if a zone is lost.
func (c *decider) withZoneReserve(n int) int {
	if z := c.cfg.Zones; z > 1 {
		n = (n*z + z - 2) / (z - 1) // n × z/(z-1), rounded up
	}
	return min(max(n, c.cfg.MinReplicas), maxReplicas)
}

// adjustPrice adjusts the price after each minute, depending on whether it had too few
// pods.
func (c *decider) adjustPrice(t Tick) {
	if c.cfg.ShortageCost != 0 || t.Ready < 1 || t.Powerless {
		return
	}

	if c.usualPods == 0 {
		c.usualPods = float64(t.Replicas)
	}
	c.usualPods += (float64(t.Replicas) - c.usualPods) / usualOver

	c.hadShortage = c.hadShortage || t.Load > float64(t.Ready)*c.perPod
	c.ticks++
	if time.Duration(c.ticks)*c.cfg.Tick < time.Minute {
		return
	}

	short := 0.0
	if c.hadShortage {
		short = 1
	}
	c.hadShortage = false
	c.ticks = 0
	// Increases and decreases cancel out when the share of minutes with a shortage equals MaxShortage.
	c.price *= math.Pow(10, priceRate*(short-c.cfg.MaxShortage))
	c.price = max(min(c.price, maxPricePerPod*c.usualPods, maxPrice), minPrice)
}
