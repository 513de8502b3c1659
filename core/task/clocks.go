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

const (
	// clockEvery is how often the nodes compare their clocks. clockSoon is used instead while this node does not know
	// a shard's time.
	clockEvery = 4 * time.Second
	clockSoon  = time.Second
	// If all nodes were down, the shards' time is set from the clocks of a quorum. clockAgree is the largest
	// difference between these clocks, and clockSettle is how long they must have agreed. So a time server that is
	// wrong for a moment has no effect.
	clockAgree  = 2 * time.Second
	clockSettle = 5 * time.Minute
)

// Clocks compares this node's clocks with those of the other nodes.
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
		Help: "How far this node's time of day is ahead of the median of all core nodes.",
	})}
}

// Ahead returns how far this node's time of day is ahead of the other nodes, if any has responded.
func (c *Clocks) Ahead() (time.Duration, bool) {
	if ahead := c.ahead.Load(); ahead != nil {
		return *ahead, true
	}
	return 0, false
}

// Now returns this node's time of day, or that of the other nodes if it is earlier. So one wrong clock expires nothing.
func (c *Clocks) Now() time.Time {
	ahead, _ := c.Ahead()
	return c.clock.Day().Add(-max(ahead, 0))
}

// Run compares this node's clocks with those of the other nodes. After a restart, this node learns a shard's
// time from a node that has counted it meanwhile. If all nodes were down, the shard's time is set from the time of
// day, once a quorum of the voters has agreed on it for clockSettle.
func (c *Clocks) Run(ctx context.Context) {
	var agreed agreement
	for {
		voters, ahead := c.fetchClocks(ctx)
		if len(ahead) > 0 {
			off := ownOffset(ahead)
			c.ahead.Store(&off)
			c.gauge.Set(off.Seconds())
		} else {
			c.ahead.Store(nil)
			c.gauge.Set(0)
		}
		unsure := c.unsure()
		if day, ok := agreed.check(c.clock.Day(), c.clock.Count(), voters.ahead, voters.all); ok {
			for _, shard := range unsure {
				shard.LearnTime(day.UnixMilli())
			}
		}
		backoff := clockEvery
		if len(unsure) > 0 {
			backoff = clockSoon
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(backoff):
		}
	}
}

func (c *Clocks) unsure() (out []*replica.Shard) {
	for _, shard := range c.shards.All() {
		if _, sure := shard.Time(); !sure {
			out = append(out, shard)
		}
	}
	return out
}

// voterClocks holds by how much the clocks of the voters that responded are ahead of this node's clock, and the number
// of all voters. This node is included if it is a voter.
type voterClocks struct {
	ahead []time.Duration
	all   int
}

// fetchClocks queries all other nodes at once, and learns the shard times that they know. ahead says by how much their
// clocks are ahead of this node's clock.
func (c *Clocks) fetchClocks(ctx context.Context) (voters voterClocks, ahead []time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, call.StatusTimeout)
	defer cancel()
	var mu sync.Mutex // guards the results
	var wg sync.WaitGroup
	for _, n := range c.shards.State().GetNodes() {
		if n.GetRemoved() {
			continue
		}
		if n.GetVoter() {
			voters.all++
		}
		if n.GetId() == c.shards.Self().GetId() {
			mu.Lock()
			if n.GetVoter() {
				voters.ahead = append(voters.ahead, 0)
			}
			mu.Unlock()
			continue
		}
		wg.Go(func() {
			off, err := c.fetchClock(ctx, n)
			if err != nil {
				return // it is down, or of an older version
			}
			mu.Lock()
			defer mu.Unlock()
			ahead = append(ahead, off)
			if n.GetVoter() {
				voters.ahead = append(voters.ahead, off)
			}
		})
	}
	wg.Wait()
	return voters, ahead
}

func (c *Clocks) fetchClock(ctx context.Context, n *rpc.Node) (ahead time.Duration, err error) {
	conn, err := c.peers.Conn(n.GetAddress())
	if err != nil {
		return 0, err
	}
	began := c.clock.Count()
	res, err := rpc.NewPeerClient(conn).Clock(ctx, &rpc.ClockRequest{})
	if err != nil {
		return 0, err
	}
	day, took := c.clock.Day(), c.clock.Count()-began
	for _, t := range res.GetTimes() {
		if shard := c.shards.Get(t.GetShard()); shard != nil {
			shard.LearnTime(t.GetTimeMs())
		}
	}
	return time.UnixMicro(res.GetDayUs()).Sub(day.Add(-took / 2)), nil
}

// ownOffset returns by how much this node's clock is ahead, given by how much those of the others are ahead of it. Two
// clocks have no middle one, and either may be the wrong one, so both nodes report the whole difference.
func ownOffset(others []time.Duration) time.Duration {
	if len(others) == 1 {
		return -others[0]
	}
	return -median(append(slices.Clone(others), 0))
}

func median(of []time.Duration) time.Duration {
	of = slices.Sorted(slices.Values(of))
	return (of[(len(of)-1)/2] + of[len(of)/2]) / 2
}

// An agreement is a time of day on which a quorum of the voters agrees. It ends when that time jumps.
type agreement struct {
	began time.Duration // when the agreement began, by the monotonic counter
	zero  time.Time     // the agreed time of day at which the counter was 0
	holds bool
}

// check returns the agreed time of day once the agreement has lasted for clockSettle. ahead says by how much the
// clocks of the voters that responded are ahead of day.
func (a *agreement) check(day time.Time, count time.Duration, ahead []time.Duration, voters int) (time.Time, bool) {
	off, ok := quorumOffset(ahead, voters)
	if !ok {
		a.holds = false
		return time.Time{}, false
	}
	day = day.Round(0).Add(off) // Round(0) removes the monotonic reading, which is of another counter
	zero := day.Add(-count)
	if !a.holds || zero.Sub(a.zero).Abs() > clockAgree {
		*a = agreement{began: count, zero: zero, holds: true}
	}
	return day, count-a.began >= clockSettle
}

// quorumOffset returns the median of the clocks that agree, if they are a quorum of the voters.
func quorumOffset(ahead []time.Duration, voters int) (time.Duration, bool) {
	sorted, need := slices.Sorted(slices.Values(ahead)), voters/2+1
	for i := 0; i+need <= len(sorted); i++ {
		if group := sorted[i : i+need]; group[need-1]-group[0] <= clockAgree {
			return median(group), true
		}
	}
	return 0, false
}
