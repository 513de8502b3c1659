package rebalance_test

import (
	"slices"
	"testing"

	"github.com/barrage-im/barrage/edge-node/rebalance"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

const anySpread = 1000 // percent

func direct(_ *client, target *edge) *edge { return target }

func TestTwoEdgesBecomeFive(t *testing.T) {
	simulate(t, 2, 10_000, func(r *region) {
		r.addEdges(3)
		r.run(120)
		r.expect(20, 2*5200) // 5,200 moves bring the two down to 20 % above the mean
		requested := r.requested
		r.run(700)
		r.expect(20, requested)
		r.expectState(r.edges[0], rpc.EdgeLoad_IDLE)
	})
}

func TestPlannerWastesNoMovesWithoutBalancer(t *testing.T) {
	simulate(t, 2, 10_000, func(r *region) {
		r.route = direct
		r.addEdges(3)
		r.run(120)
		r.expect(20, 6000)
	})
}

func TestTwentyEdgesBecomeFifty(t *testing.T) {
	need.Tier(t, need.Slow)
	simulate(t, 20, 50_000, func(r *region) {
		r.addEdges(30)
		r.run(120)
		r.expect(20, 2*30_000)
	})
}

func TestFewClients(t *testing.T) {
	simulate(t, 1, 30, func(r *region) {
		r.addEdges(1)
		r.run(120)
		r.expect(anySpread, 0)
	})
	simulate(t, 2, 300, func(r *region) {
		r.addEdges(3)
		r.run(120)
		r.expect(40, 2*180)
	})
}

func (r *region) churn(seconds int) {
	for range seconds {
		r.connect(len(r.take(func(*client) bool { return r.random.IntN(500) == 0 })))
		r.run(1)
	}
}

func TestClientsComeAndGo(t *testing.T) {
	simulate(t, 2, 10_000, func(r *region) {
		r.addEdges(3)
		r.churn(120)
		r.expect(20, 2*5200)
	})
}

func TestEvenRegionIsLeftAlone(t *testing.T) {
	simulate(t, 5, 500, func(r *region) {
		r.churn(300)
		for range 60 { // a crowd arrives, so all numbers are out of date
			r.connect(500)
			r.run(1)
		}
		r.expect(20, 0)
	})
}

func TestPlannerHandlesSlowBalancer(t *testing.T) {
	simulate(t, 2, 10_000, func(r *region) {
		added := r.addEdges(3)
		for _, seconds := range []int{20, 120} {
			for _, e := range added {
				e.unserved = !e.unserved
			}
			r.run(seconds)
		}
		r.expect(20, 2*5200)
	})
}

func TestMovesThatDoNotHelpBecomeRare(t *testing.T) {
	for name, spoil := range map[string]func(*region){
		"sticky":   func(r *region) { r.route = func(c *client, _ *edge) *edge { return c.on } },
		"unserved": func(r *region) { r.edges[2].unserved = true },
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 2, 2000, func(r *region) {
				r.addEdges(1)
				spoil(r)
				r.run(1500)
				r.expectState(r.edges[0], rpc.EdgeLoad_STUCK)
				r.expect(anySpread, 2*7*40)
				r.requested = 0
				r.run(600)
				r.expect(anySpread, 2*40)

				r.route, r.paused = direct, true // an operator repairs it, and need not wait
				r.run(3)
				r.paused = false
				r.run(60)
				r.expect(20, 800)
			})
		})
	}
}

func TestSlowMovesDoNotPileUp(t *testing.T) {
	simulate(t, 1, 5000, func(r *region) {
		r.peakMoves, r.route = 40, direct
		added := r.addEdges(1)[0]
		for range 120 {
			r.run(1)
			if r.requested-len(added.clients) > 300 {
				r.Fatalf("%d clients are asked, and only %d have moved", r.requested, len(added.clients))
			}
		}
		r.expect(20, 2500)
	})
}

func TestClientsThatIgnoreTheRequest(t *testing.T) {
	simulate(t, 1, 2000, func(r *region) {
		for i, c := range r.edges[0].clients {
			c.ignores = i%4 != 0
		}
		r.addEdges(1)
		r.run(500)
		r.expect(65, 1500+3*500)
		r.expectState(r.edges[0], rpc.EdgeLoad_WAITING)
	})
}

func TestSecondScaleOutWaitsForSettledClients(t *testing.T) {
	simulate(t, 2, 6000, func(r *region) {
		r.addEdges(1)
		r.run(180)
		r.addEdges(3)
		r.run(300)
		r.expectState(r.edges[2], rpc.EdgeLoad_WAITING)
		r.run(900)
		r.expect(20, 3*6000)
	})
}

func TestPauseStopsRound(t *testing.T) {
	simulate(t, 2, 10_000, func(r *region) {
		r.addEdges(3)
		r.run(30)
		r.paused = true
		r.run(1)
		requested := r.requested
		r.run(100)
		r.expect(anySpread, requested)
		r.paused = false
		r.run(120)
		r.expect(20, 2*5200)
	})
}

func TestRollingUpdateIsEvenedOutAfterwards(t *testing.T) {
	simulate(t, 3, 6000, func(r *region) {
		for _, old := range r.edges[:3] {
			r.addEdges(1)
			r.run(5)
			old.draining = true
			for left := 20; left > 0; left-- {
				for _, c := range r.take(func(c *client) bool { return c.on == old && r.random.IntN(left) == 0 }) {
					r.land(c, r.anyEdge(), c.Mark)
				}
				r.run(1)
			}
		}
		r.expect(anySpread, 0)
		r.run(120)
		if counts, _ := r.counts(); r.requested == 0 || slices.Max(counts) > 2400 {
			r.Errorf("%v after %d were asked", counts, r.requested)
		}
	})
}

func TestLargerEdgesGetMore(t *testing.T) {
	simulate(t, 2, 4000, func(r *region) {
		r.route, r.edges[0].capacity, r.edges[1].capacity = direct, 10_000, 30_000
		r.run(120)
		if n := len(r.edges[0].clients); n < 900 || n > 1100 {
			r.Errorf("the small edge has %d clients, want about 1,000", n)
		}
	})
}

func TestIdleClientsMoveFirst(t *testing.T) {
	const now = 1000
	clients := []rebalance.Client{
		{Published: now - 1},
		{Mark: rebalance.RequestedAt(now - 600)},
		{Published: now - 60},
		{Mark: rebalance.RequestedAt(now - 601)},
		{},
	}
	for n, want := range map[int][]int{2: {2, 3}, 5: {2, 3, 4, 0}} {
		if got := rebalance.Choose(new(rebalance.Planner).Chooser(now), n, slices.All(clients)); !slices.Equal(got, want) {
			t.Errorf("%d clients: %v, want %v", n, got, want)
		}
	}
}
