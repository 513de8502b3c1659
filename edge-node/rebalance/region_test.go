package rebalance_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/barrage-im/barrage/edge-node/rebalance"
	"github.com/barrage-im/barrage/protocol/cluster/share"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A region simulates edges, their clients and core, second by second. Edges report every five
// seconds, each at its own moment, and learn of each other's reports a second later.
type region struct {
	*testing.T
	random *rand.Rand
	now    rebalance.Time
	edges  []*edge
	table  *share.Table
	paused bool
	// route is the way of a client that was sent to target. By default it is a random balancer.
	route     func(c *client, target *edge) *edge
	requested int
	// peakMoves is how many moves the machines can complete in a second; 0: any number.
	peakMoves int
}

type edge struct {
	rebalance.Planner
	id                 uint64
	phase              rebalance.Time
	capacity           uint32
	unserved, draining bool
	clients            []*client
	report             *rpc.Edge
	calmAt             rebalance.Time // when it was last outside a round
}

type client struct {
	rebalance.Client
	on, target                     *edge
	ignores                        bool
	requestedAt, movesAt, landedAt rebalance.Time
}

// simulate runs a story with several seeds, on edges that have so many clients together.
func simulate(t *testing.T, edges, clients int, story func(*region)) {
	for seed := range uint64(5) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			r := &region{T: t, random: rand.New(rand.NewPCG(seed, 0)), now: 1000, table: share.New(nil)}
			r.route = func(*client, *edge) *edge { return r.anyEdge() }
			r.addEdges(edges)
			r.connect(clients)
			r.run(6)
			story(r)
		})
	}
}

func (r *region) addEdges(n int) []*edge {
	for range n {
		r.edges = append(r.edges, &edge{id: uint64(len(r.edges) + 1), phase: rebalance.Time(r.random.IntN(5))})
	}
	return r.edges[len(r.edges)-n:]
}

func (r *region) anyEdge() *edge {
	for {
		if e := r.edges[r.random.IntN(len(r.edges))]; !e.unserved && !e.draining {
			return e
		}
	}
}

func (r *region) connect(n int) {
	for range n {
		e := r.anyEdge()
		e.clients = append(e.clients, &client{on: e})
	}
}

// take removes the clients that match from their edges.
func (r *region) take(match func(*client) bool) (taken []*client) {
	for _, e := range r.edges {
		e.clients = slices.DeleteFunc(e.clients, func(c *client) bool {
			if !match(c) {
				return false
			}
			taken = append(taken, c)
			return true
		})
	}
	return taken
}

func (r *region) land(c *client, e *edge, last rebalance.Mark) {
	c.Mark = e.Arrived(r.now, last, e != c.on)
	c.on, c.landedAt, c.movesAt = e, r.now, 0
	e.clients = append(e.clients, c)
}

func (r *region) run(seconds int) {
	for range seconds {
		r.now++
		due := 0
		for _, c := range r.take(func(c *client) bool {
			if c.movesAt == 0 || c.movesAt > r.now {
				return false
			}
			due++
			return r.peakMoves == 0 || due <= r.peakMoves
		}) {
			c.on.Left(c.requestedAt)
			r.land(c, r.route(c, c.target), c.Mark)
		}
		state := &rpc.ControlState{Regions: []*rpc.Region{{State: rpc.RegionActive, RebalancingPaused: r.paused}}}
		for _, e := range r.edges {
			if e.draining && len(e.clients) == 0 {
				continue // it has stopped
			}
			if e.report != nil {
				state.Edges = append(state.Edges, e.report)
			}
			r.step(e)
		}
		r.table = share.New(state)
	}
}

func (r *region) step(e *edge) {
	choose := func(n int) []*client {
		return rebalance.Choose(e.Chooser(r.now), n, func(yield func(*client, rebalance.Client) bool) {
			for _, c := range e.clients {
				known := c.Client
				if c.requestedAt > c.landedAt || c.movesAt != 0 {
					known.Mark = rebalance.RequestedAt(c.requestedAt)
				}
				if !yield(c, known) {
					return
				}
			}
		})
	}
	s := r.table.Of(e.id, r.random)
	if n := e.Step(rebalance.Input{Now: r.now, Share: s, Sessions: len(e.clients), Movable: e.WantsClients(r.now) && len(choose(1)) > 0}); n > 0 {
		if n > max(len(e.clients)*3/100, 20) {
			r.Fatalf("%d of %d clients are asked in one second", n, len(e.clients))
		}
		for i, c := range choose(n) {
			r.requestMove(c, r.edges[s.Targets[i%len(s.Targets)]-1])
		}
	}
	load := e.Load()
	load.Capacity = e.capacity
	if load.State != rpc.EdgeLoad_MOVING {
		e.calmAt = r.now
	}
	if r.now%5 == e.phase || load.State != e.report.GetLoad().GetState() || e.draining {
		e.report = &rpc.Edge{Incarnation: e.id, Sessions: uint32(len(e.clients)), Load: load, Draining: e.draining}
	}
}

func (r *region) requestMove(c *client, target *edge) {
	if settled := c.ignores || c.on.calmAt >= c.landedAt; settled && c.requestedAt != 0 && r.now < c.requestedAt+600 {
		r.Fatalf("a client that has settled is asked again after %d s", r.now-c.requestedAt)
	}
	r.requested++
	c.on.Requested(r.now)
	c.requestedAt, c.target = r.now, target
	if !c.ignores {
		c.movesAt = r.now + 1 + rebalance.Time(r.random.IntN(2))
	}
}

func (r *region) counts() (counts []int, sum int) {
	for _, e := range r.edges {
		if !e.draining {
			counts, sum = append(counts, len(e.clients)), sum+len(e.clients)
		}
	}
	return counts, sum
}

// expect checks that all edges are within so many percent of the mean, and how many clients were asked.
func (r *region) expect(percent, peakRequested int) {
	r.Helper()
	counts, sum := r.counts()
	mean := sum / len(counts)
	r.Logf("%d to %d clients, mean %d, %d asked", slices.Min(counts), slices.Max(counts), mean, r.requested)
	if max(slices.Max(counts)-mean, mean-slices.Min(counts))*100 > mean*percent || r.requested > peakRequested {
		r.Errorf("want all within %d %% of the mean, and at most %d asked", percent, peakRequested)
	}
}

func (r *region) expectState(e *edge, want rpc.EdgeLoad_State) {
	r.Helper()
	if got := e.Load().State; got != want {
		r.Errorf("edge %d is %v, want %v", e.id, got, want)
	}
}
