package capacity

import (
	"math"
	"time"
)

// A strategy is a way to choose the number of pods.
type strategy int

const (
	// forecasting provides for whatever the forecasts consider likely enough.
	forecasting strategy = iota
	// reactive is for loads whose peaks cannot be forecast. With those, the forecasts change with every burst, so pods
	// are started and removed in vain. It keeps a steady reserve, and otherwise stays close to the load.
	reactive
	strategies // the number of strategies
)

const (
	// keepProbability: a pod is kept if it is needed again, with at least this probability,
	// before it could be removed and replaced by a new one.
	keepProbability = 0.25
	// comparisonPeriod is the past period for which the costs of the strategies are compared.
	comparisonPeriod = 3 * 24 * time.Hour
	// savingToSwitch is the share of the cost that the reactive strategy must save before it is used.
	savingToSwitch = 0.05
	// usualWindow is the period whose highest load counts as the current one. A
	// HorizontalPodAutoscaler uses the same period before it removes pods.
	usualWindow = 5 * time.Minute
	// Beyond its reserve, the reactive strategy provides for between these multiples of the load.
	minHeadroom, maxHeadroom = 1.1, 1.3
	// reserveMargin keeps the reserve steady. A pod joins it if it saves this multiple of its cost, and leaves it if it
	// costs this multiple of what it saves.
	reserveMargin = 1.2
)

// choose returns how many pods a fleet should have, given its current number (have) and the least
// that its load allows (need). It updates the fleet's allowance for removing pods; see shrink.
func (c *decider) choose(set *PolicySet, s strategy, have, need int, allowance *float64) int {
	mayAdd, mayKeep := c.ceiling.Limits(set.lastWeek.Rise())
	ceiling := max(c.podsFor(mayAdd), min(have, c.podsFor(mayKeep)))
	maxPods := ceiling
	if s == reactive {
		// The reserve is for the next burst, so the height of the last one does not limit it.
		reserve := max(c.reserve(set, have), c.podsFor(minHeadroom*set.highest))
		if c.ceiling.Settling() {
			reserve = min(reserve, ceiling)
		}
		if c.ceiling.Falling() {
			reserve = min(reserve, have)
		}
		need = max(need, reserve)
		maxPods = min(maxPods, c.podsFor(maxHeadroom*set.usual))
	}

	want := need
	if want < maxPods {
		want = max(want, min(maxPods, c.withZoneReserve(c.cheapest(&set.atStartup, 1))))
	}

	// If fewer pods are enough, keep those that are still worth their cost until a new
	// pod would begin to serve. Also keep those that would soon be started again.
	if want < min(have, maxPods) {
		want = max(want, min(have, maxPods, c.withZoneReserve(c.cheapest(&set.beforeStartup, 1))))
	}
	for n := min(have, ceiling); n > want; n-- {
		if set.untilReplaced.exceeds(float64(n-1)*c.perPod) >= keepProbability {
			want = n
		}
	}
	return c.shrink(have, want, allowance)
}

// reserve returns the number of pods that are worth keeping even while the load is calm, because a burst may come.
// To keep that number steady, existing pods count as cheaper than they are, and additional ones as more expensive.
func (c *decider) reserve(set *PolicySet, have int) int {
	kept := c.withZoneReserve(c.cheapest(&set.reserve, 1/reserveMargin))
	if kept <= have {
		return kept
	}
	return max(have, c.withZoneReserve(c.cheapest(&set.reserve, reserveMargin)))
}

// shrink limits how many pods are removed in a tick. allowance is the number of pods
// that may be removed. It grows with each tick.
func (c *decider) shrink(have, want int, allowance *float64) int {
	if want >= have {
		*allowance = 0
		return want
	}

	ticksPerMinute := 60 / c.cfg.Tick.Seconds()
	*allowance = min(*allowance+c.cfg.MaxScaleDown*float64(have)/ticksPerMinute, c.cfg.MaxScaleDown*float64(have))
	removed := min(have-want, max(1, int(*allowance)))
	*allowance = max(0, *allowance-float64(removed))
	return have - removed
}

// cheapest returns the number of pods n with the lowest expected cost, given the distribution t of the load:
// n × podCost + price × P(load > capacity of n pods). Of costs that differ only by rounding, the lower n wins.
func (c *decider) cheapest(t *tail, podCost float64) int {
	first := max(0, int(t.mean/c.perPod))
	lowestCost, bestPods := math.Inf(1), first
	ascending := ascent{t: t}
	for n := first; podCost*float64(n-first) < lowestCost && n < maxReplicas; n++ {
		shortageProbability := ascending.exceeds(float64(n) * c.perPod)
		if cost := podCost*float64(n-first) + c.price*shortageProbability; cost < lowestCost-1e-12 {
			lowestCost, bestPods = cost, n
		}
		if shortageProbability == 0 {
			break
		}
	}
	return bestPods
}
