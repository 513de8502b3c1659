// Package headroom calculates whether the clients of a region fit into the other regions. Drains,
// drills, the status and the predictors all use this calculation. The package is pure.
package headroom

import (
	"cmp"
	"math/rand/v2"
	"slices"

	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	// maxTargets is how many edges one quota names, however large the cluster is.
	maxTargets = 8
	// unlimitedWeight is the weight of an edge without a limit when targets are drawn. It is an
	// edge's default limit.
	unlimitedWeight = 100_000
)

// A Balance compares the clients that would have to move if a region were lost with the spare capacity elsewhere.
type Balance struct {
	Clients   uint64 // clients of the region, and of all other regions that are draining
	Edges     int    // edges that accept clients in the other active regions
	Free      uint64 // further clients that the edges with a limit can serve
	Unlimited int    // edges that have no limit, or are too old to report it

	Overloaded int // edges that have no spare capacity because they are busy
	NotReady   int // edges that have no spare capacity because they are starting, silent, or disconnected from core
}

// Missing returns the number of clients for which there is no spare capacity.
func (b Balance) Missing() uint64 {
	if b.Unlimited > 0 {
		return 0
	}
	return b.Clients - min(b.Clients, b.Free)
}

// A Table has the load and the capacity of all regions in one control state. It is never changed.
type Table struct {
	regions      map[string]*region
	drainBalance Balance         // the clients of the draining regions, and the spare capacity of the active ones
	leaving      map[uint64]span // the edges of the draining regions, by incarnation

	targets           []uint64 // incarnations of the edges that have spare capacity
	cumulativeWeights []uint64 // element i is the total spare capacity of targets 0 to i
}

type region struct {
	crowd    crowd
	edges    int // that accept clients
	draining bool
	without  Balance // of the cluster without this region
}

// A span is the position of an edge's clients among all clients of the draining regions.
// For example, two edges with 100 and 50 clients have the spans 0 to 100 and 100 to 150.
type span struct{ from, to uint64 }

// New sums up the edges' last reports. The silent edges, given by incarnation, have no spare capacity whatever they reported.
func New(state *rpc.ControlState, silent ...uint64) *Table {
	t := &Table{regions: map[string]*region{}, leaving: map[uint64]span{}}
	var draining crowd
	var receivers []*rpc.Edge
	for _, e := range state.GetEdges() {
		r := t.regions[e.GetRegion()]
		if r == nil {
			r = &region{draining: rpc.RegionOf(state, e.GetRegion()).GetState() == rpc.RegionDraining}
			t.regions[e.GetRegion()] = r
		}

		own := crowdOf(e)
		r.crowd = r.crowd.plus(own)
		if r.draining {
			t.leaving[e.GetIncarnation()] = span{draining.clients, draining.clients + own.clients}
			draining = draining.plus(own)
		}

		if !e.GetDraining() && rpc.InActiveRegion(state, e.GetRegion()) {
			r.edges++
			receivers = append(receivers, e)
		}
	}

	spareFor := func(e *rpc.Edge, moving crowd) Balance {
		if slices.Contains(silent, e.GetIncarnation()) {
			return Balance{NotReady: 1}
		}
		return moving.limitByCPU(e, spareCapacity(e, state.GetLevel()))
	}

	t.drainBalance.Clients = draining.clients
	for _, e := range receivers {
		spare := spareFor(e, draining)
		t.drainBalance.addEdge(spare)
		if spare.Free > 0 || spare.Unlimited > 0 {
			t.targets = append(t.targets, e.GetIncarnation())
			t.cumulativeWeights = append(t.cumulativeWeights, t.drainBalance.Free+uint64(t.drainBalance.Unlimited)*unlimitedWeight)
		}
	}

	// Each region's clients have their own cost, so the others have a different spare capacity for each.
	for name, r := range t.regions {
		moving := draining
		if !r.draining {
			moving = moving.plus(r.crowd)
		}

		r.without.Clients = moving.clients
		for _, e := range receivers {
			if e.GetRegion() != name {
				r.without.addEdge(spareFor(e, moving))
			}
		}
	}
	return t
}

func (b *Balance) addEdge(edge Balance) {
	b.Edges++
	b.Free += edge.Free
	b.Unlimited += edge.Unlimited
	b.Overloaded += edge.Overloaded
	b.NotReady += edge.NotReady
}

// spareCapacity returns how many more clients an edge can serve, or why it can serve none.
func spareCapacity(e *rpc.Edge, level uint32) Balance {
	load := e.GetLoad()
	capacity := cmp.Or(load.GetCanServe(), load.GetCapacity()) // below rpc.LevelCapacity, only the limit of connections is known

	switch {
	case load == nil && level >= rpc.LevelRebalancing && e.GetLevel() >= rpc.LevelOverload:
		return Balance{NotReady: 1} // it has just started, and reports its limit within a second
	case capacity == 0:
		return Balance{Unlimited: 1}
	case load.GetState() == rpc.EdgeLoad_UNAVAILABLE:
		return Balance{NotReady: 1}
	case load.GetBusy():
		return Balance{Overloaded: 1}
	default:
		return Balance{Free: uint64(capacity - min(capacity, e.GetSessions()))}
	}
}

// Without returns the balance of the cluster without a region.
func (t *Table) Without(name string) Balance {
	if r := t.regions[name]; r != nil {
		return r.without
	}
	return t.drainBalance
}

// Quota returns what an edge may do while its region drains. If not all clients fit, the edges of
// all draining regions divide the free connections in proportion to their clients.
func (t *Table) Quota(region string, incarnation uint64, random *rand.Rand) *rpc.DrainQuota {
	b := t.Without(region)
	q := &rpc.DrainQuota{Limited: b.Missing() > 0}
	own, draining := t.leaving[incarnation]
	if !draining || len(t.targets) == 0 {
		return q
	}

	if q.Limited { // rounding both ends makes the quotas add up to exactly Free
		q.Clients = uint32(own.to*b.Free/b.Clients - own.from*b.Free/b.Clients)
	}

	// Draw targets at random, in proportion to their spare capacity.
	for range maxTargets {
		i, _ := slices.BinarySearch(t.cumulativeWeights, 1+random.Uint64N(t.cumulativeWeights[len(t.cumulativeWeights)-1]))
		q.Targets = append(q.Targets, t.targets[i])
	}
	return q
}
