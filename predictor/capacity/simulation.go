package capacity

import (
	"math"
	"slices"
)

// A simulation is an imaginary fleet that always chooses its pods by one strategy (forecasting or reactive).
// It adds up what that would have cost in the recent past.
type simulation struct {
	wanted           []int // ring: the replicas of each tick, from one start-up time ago until now
	removed          []int // ring: the pods removed in each recent tick, which still cost while they drain
	ticks            int   // number of calls of scale
	previousReplicas int   // replicas before the last change
	replicas         int
	ready            int
	allowance        float64 // pods that may be removed now; see decider.shrink
	podCost          float64 // pods × ticks; older ones count less
	shortageCost     float64 // ticks with too few pods, at their price; older ones count less
}

func newSimulation(startup, drain int) *simulation {
	return &simulation{wanted: make([]int, startup+1), removed: make([]int, max(1, drain))}
}

// evaluate adds the costs of the tick that has ended. The load is in pods, and keep is the share of the earlier costs
// that remains. A slight shortage costs the price, and one in which no load is served costs twice as much.
func (t *simulation) evaluate(load, price, keep float64) {
	t.podCost = keep*t.podCost + float64(t.replicas)
	for _, n := range t.removed {
		t.podCost += float64(n)
	}
	t.shortageCost *= keep
	if load > float64(t.ready) {
		t.shortageCost += price * (2 - float64(t.ready)/load)
	}
}

func (t *simulation) cost() float64 { return t.podCost + t.shortageCost }

// scale sets the number of pods from now on. A pod serves after it has been wanted
// for a whole start-up. Pods that do not serve yet are removed first.
func (t *simulation) scale(replicas int) {
	if t.ticks == 0 { // the fleet existed before
		for i := range t.wanted {
			t.wanted[i] = replicas
		}
	}

	t.ticks++
	at := t.ticks % len(t.wanted)
	// The pods that serve are the fewest that were wanted in the other ticks of the ring.
	t.wanted[at] = math.MaxInt
	served := slices.Min(t.wanted)
	t.wanted[at] = replicas

	t.removed[t.ticks%len(t.removed)] = max(0, served-replicas)
	t.previousReplicas = t.replicas
	t.replicas = replicas
	t.ready = min(served, replicas)
}
