package capacity

import (
	"math"
	"slices"
	"time"
)

// A manner is a way to weigh the cost of a pod against the shortages that it avoids.
type manner struct {
	start, keep float64 // a pod is started, or kept, if it saves at least this multiple of its cost
	most        float64 // largest number of pods, as a multiple of those for the current or the expected load; 0: no limit
}

// There are two manners: one for a forecaster, and one like a reactive autoscaler,
// for loads whose peaks cannot be forecast. With such loads the forecaster wastes
// pods on peaks that may come at any time. It also starts and removes pods again and
// again, whenever their probability changes a little.
var manners = [...]manner{
	forecasting: {start: 1, keep: 1},
	reactive:    {start: 2, keep: 0.5, most: 2.5}, // like an autoscaler with a target utilisation of 40 % or more
}

const (
	forecasting = iota
	reactive
)

const (
	// bridge: a pod is kept if it is needed again, with at least this probability,
	// before it could be removed and replaced by a new one.
	bridge = 0.25
	// recall is the past period for which the costs of the manners are compared.
	recall = 3 * 24 * time.Hour
	// savingToSwitch is the share of the forecaster's pods that the reactive manner must
	// save, at a lower total cost, before it is used. savingToStay is the share that it
	// must save to stay in use.
	savingToSwitch, savingToStay = 0.2, 0.1
	// usualWindow is the period whose highest load counts as the current one. A
	// HorizontalPodAutoscaler uses the same period before it removes pods.
	usualWindow = 5 * time.Minute
)

// choose returns how many pods a fleet should have, if it has "have" pods now and
// needs at least "need".
func (c *decider) choose(b *PolicySet, m manner, have, need int, allowance *float64) int {
	most := c.most
	if m.most > 0 {
		most = min(most, c.whole(m.most*max(b.f.highest(c.cfg.ticks(usualWindow)), b.up.quantile(0.5))))
	}
	want := max(need, min(most, c.zoned(c.cheapest(&b.up, m.start))))
	if want < have {
		// Fewer pods are enough. But keep those that are still worth their cost, in the
		// tick in which a new pod would begin to serve (up) or in the ticks before it
		// (hold). Also keep those that would soon be started again.
		keep := max(c.cheapest(&b.up, m.keep), c.cheapest(&b.hold, m.keep))
		want = min(have, max(want, min(most, c.zoned(keep))))
		for n := min(have, c.most); n > want; n-- {
			if b.again.exceeds(float64(n-1)*c.perPod) >= bridge {
				want = n
			}
		}
	}
	return c.shrink(have, want, allowance)
}

// shrink limits how many pods are removed in a tick. allowance is the number of pods
// that may be removed. It grows with each tick.
func (c *decider) shrink(have, want int, allowance *float64) int {
	if want >= have {
		*allowance = 0
		return want
	}
	ticks := 60 / c.cfg.Tick.Seconds()
	*allowance = min(*allowance+c.cfg.MaxScaleDown*float64(have)/ticks, c.cfg.MaxScaleDown*float64(have))
	gone := min(have-want, max(1, int(*allowance)))
	*allowance = max(0, *allowance-float64(gone))
	return have - gone
}

// cheapest is the n with the lowest n × pod + price × P(load > capacity of n pods). pod is
// the cost of one pod.
func (c *decider) cheapest(t *tail, pod float64) int {
	first := max(0, int(t.mean/c.perPod))
	best, at := math.Inf(1), first
	more := ascent{t: t}
	for n := first; pod*float64(n-first) < best && n < maxReplicas; n++ {
		above := more.exceeds(float64(n) * c.perPod)
		if cost := pod*float64(n-first) + c.price*above; cost < best-1e-12 {
			best, at = cost, n
		}
		if above == 0 {
			break
		}
	}
	return at
}

// A simulation is a fleet that always follows one manner, with its costs in the
// recent past.
type simulation struct {
	wanted    []int // by tick, from one start-up ago until now
	removed   []int // ready pods that were removed, by tick of a drain
	n         int   // ticks
	before    int   // replicas before the last change
	replicas  int
	ready     int
	allowance float64
	paid      float64 // pods × ticks; older ones count less
	missed    float64 // ticks with too few pods, at their price; older ones count less
}

func newSimulation(startup, drain int) *simulation {
	return &simulation{wanted: make([]int, startup+1), removed: make([]int, max(1, drain))}
}

// judge adds the load of the tick that has ended.
func (t *simulation) judge(load, price, keep float64) {
	t.paid = keep*t.paid + float64(t.replicas)
	for _, n := range t.removed {
		t.paid += float64(n)
	}
	t.missed *= keep
	if load > float64(t.ready) {
		t.missed += price
	}
}

// saves reports whether t used fewer pods than the other by more than the given
// share, at a lower total cost.
func (t *simulation) saves(other *simulation, part float64) bool {
	return t.paid < (1-part)*other.paid && t.paid+t.missed < other.paid+other.missed
}

// scale sets the number of pods from now on. A pod serves after it has been wanted
// for a whole start-up. Pods that do not serve yet are removed first.
func (t *simulation) scale(replicas int) {
	if t.n == 0 { // the fleet existed before
		for i := range t.wanted {
			t.wanted[i] = replicas
		}
	}
	t.n++
	at := t.n % len(t.wanted)
	t.wanted[at] = math.MaxInt
	served := slices.Min(t.wanted)
	t.wanted[at] = replicas
	t.removed[t.n%len(t.removed)] = max(0, served-replicas)
	t.before, t.replicas, t.ready = t.replicas, replicas, min(served, replicas)
}
