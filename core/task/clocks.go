package task

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/core/peers"
	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// clockEvery is how often the nodes compare their clocks.
const clockEvery = 4 * time.Second

// Clocks compares this node's wall clock with that of the other nodes.
type Clocks struct {
	clock  replica.Clock
	shards *shards.Set
	peers  *peers.Pool
	gauge  prometheus.Gauge
	ahead  atomic.Pointer[time.Duration] // nil: unknown
}

// NewClocks returns the task for the clock that the replicas use.
func NewClocks(clock replica.Clock, set *shards.Set, pool *peers.Pool, reg prometheus.Registerer) *Clocks {
	return &Clocks{clock: clock, shards: set, peers: pool, gauge: promauto.With(reg).NewGauge(prometheus.GaugeOpts{
		Name: "barrage_core_clock_ahead_seconds",
		Help: "How far this node's wall clock is ahead of the median of all core nodes.",
	})}
}

// Ahead returns how far this node's wall clock is ahead of the other nodes, if any has responded.
func (c *Clocks) Ahead() (time.Duration, bool) {
	if ahead := c.ahead.Load(); ahead != nil {
		return *ahead, true
	}
	return 0, false
}

// Now returns this node's wall-clock time, or that of the other nodes if it is earlier. So a single clock that is ahead
// cannot make anything expire early.
func (c *Clocks) Now(ctx context.Context) time.Time {
	var ahead time.Duration
	if others := c.fetchClocks(ctx); len(others) > 0 {
		ahead = ownOffset(others)
	}
	return c.clock.Wall().Add(-max(ahead, 0))
}

// Run compares the clocks until ctx ends.
func (c *Clocks) Run(ctx context.Context) {
	for {
		if others := c.fetchClocks(ctx); len(others) > 0 {
			ahead := ownOffset(others)
			c.ahead.Store(&ahead)
			c.gauge.Set(ahead.Seconds())
		} else {
			c.ahead.Store(nil)
			c.gauge.Set(0)
		}

		select {
		case <-ctx.Done():
			return
		case <-time.After(clockEvery):
		}
	}
}

// fetchClocks queries all other nodes at once, and returns by how much their clocks are ahead of this node's clock.
func (c *Clocks) fetchClocks(ctx context.Context) (ahead []time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, call.StatusTimeout)
	defer cancel()

	var mu sync.Mutex // guards ahead
	var wg sync.WaitGroup
	for _, node := range c.shards.State().GetNodes() {
		if node.GetRemoved() || node.GetId() == c.shards.Self().GetId() {
			continue
		}

		wg.Go(func() {
			offset, err := c.fetchClock(ctx, node)
			if err != nil {
				return // it is down, or of an older version
			}

			mu.Lock()
			defer mu.Unlock()
			ahead = append(ahead, offset)
		})
	}
	wg.Wait()
	return ahead
}

func (c *Clocks) fetchClock(ctx context.Context, n *rpc.Node) (ahead time.Duration, err error) {
	conn, err := c.peers.Conn(n.GetAddress())
	if err != nil {
		return 0, err
	}

	// Count measures elapsed time, and Wall is the wall clock.
	began := c.clock.Count()
	res, err := rpc.NewPeerClient(conn).Clock(ctx, &rpc.ClockRequest{})
	if err != nil {
		return 0, err
	}
	wallTime := c.clock.Wall()
	took := c.clock.Count() - began
	// Assume that the other node has read its clock halfway through the call.
	return time.UnixMicro(res.GetDayUs()).Sub(wallTime.Add(-took / 2)), nil
}

// ownOffset returns how far this node's clock is ahead of the median of all clocks. others has the offsets of the other
// clocks from this one. With only two nodes, either clock may be wrong, so both report the whole difference.
func ownOffset(others []time.Duration) time.Duration {
	if len(others) == 1 {
		return -others[0]
	}
	return -median(append(slices.Clone(others), 0)) // 0 is the offset of this node's own clock
}

func median(of []time.Duration) time.Duration {
	of = slices.Sorted(slices.Values(of))
	return (of[(len(of)-1)/2] + of[len(of)/2]) / 2
}
