package api

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// times returns the times of the shards for which this node knows the time.
func (s *Server) times() (out []*rpc.ShardTime) {
	for _, shard := range s.node.Shards() {
		if ms, sure := shard.Time(); sure {
			out = append(out, &rpc.ShardTime{Shard: shard.ID(), TimeMs: ms})
		}
	}
	return out
}

// Clock returns this node's time of day and the shard times that it knows.
func (p peerService) Clock(context.Context, *rpc.ClockRequest) (*rpc.ClockResponse, error) {
	return &rpc.ClockResponse{DayUs: p.s.cfg.Clock.Day().UnixMicro(), Times: p.s.times()}, nil
}

// followClocks compares this node's clocks with those of the other nodes. After a restart, this node learns a shard's
// time from a node that has counted it meanwhile. If all nodes were down, the shard's time is set from the time of
// day, once a majority of the voters has agreed on it for clockSettle.
func (s *Server) followClocks() {
	var agreed agreement
	for {
		voters, ahead := s.askClocks()
		if len(ahead) > 0 {
			off := ownOffset(ahead)
			s.clockAhead.Store(&off)
			s.metrics.clockAhead.Set(off.Seconds())
		} else {
			s.clockAhead.Store(nil)
			s.metrics.clockAhead.Set(0)
		}
		unsure := s.unsure()
		clock := s.cfg.Clock
		if day, ok := agreed.check(clock.Day(), clock.Count(), voters.ahead, voters.all); ok {
			for _, shard := range unsure {
				shard.LearnTime(day.UnixMilli())
			}
		}
		pause := clockEvery
		if len(unsure) > 0 {
			pause = clockSoon
		}
		select {
		case <-s.ctx.Done():
			return
		case <-time.After(pause):
		}
	}
}

func (s *Server) unsure() (out []*replica.Shard) {
	for _, shard := range s.node.Shards() {
		if _, sure := shard.Time(); !sure {
			out = append(out, shard)
		}
	}
	return out
}

// voterClocks holds by how much the clocks of the voters that answered are ahead of this node's clock, and the number
// of all voters. This node is included if it is a voter.
type voterClocks struct {
	ahead []time.Duration
	all   int
}

// askClocks asks all other nodes at once, and learns the shard times that they know. ahead says by how much their
// clocks are ahead of this node's clock.
func (s *Server) askClocks() (voters voterClocks, ahead []time.Duration) {
	ctx, cancel := context.WithTimeout(s.ctx, statusTimeout)
	defer cancel()
	var mu sync.Mutex // guards the results
	var wg sync.WaitGroup
	for _, n := range s.state.now().GetNodes() {
		if n.GetRemoved() {
			continue
		}
		if n.GetVoter() {
			voters.all++
		}
		if n.GetId() == s.cfg.Self.GetId() {
			mu.Lock()
			if n.GetVoter() {
				voters.ahead = append(voters.ahead, 0)
			}
			mu.Unlock()
			continue
		}
		wg.Go(func() {
			off, err := s.askClock(ctx, n)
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

func (s *Server) askClock(ctx context.Context, n *rpc.Node) (ahead time.Duration, err error) {
	conn, err := s.peers.conn(n.GetAddress())
	if err != nil {
		return 0, err
	}
	began := s.cfg.Clock.Count()
	res, err := rpc.NewPeerClient(conn).Clock(ctx, &rpc.ClockRequest{})
	if err != nil {
		return 0, err
	}
	day, took := s.cfg.Clock.Day(), s.cfg.Clock.Count()-began
	for _, t := range res.GetTimes() {
		if shard := s.node.Shard(t.GetShard()); shard != nil {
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

// An agreement is a time of day on which a majority of the voters agrees. It ends when that time jumps.
type agreement struct {
	began time.Duration // when the agreement began, by the monotonic counter
	zero  time.Time     // the agreed time of day at which the counter was 0
	holds bool
}

// check returns the agreed time of day once the agreement has lasted for clockSettle. ahead says by how much the
// clocks of the voters that answered are ahead of day.
func (a *agreement) check(day time.Time, count time.Duration, ahead []time.Duration, voters int) (time.Time, bool) {
	off, ok := majority(ahead, voters)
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

// majority returns the median of the clocks that agree, if they are a majority of the voters.
func majority(ahead []time.Duration, voters int) (time.Duration, bool) {
	sorted, need := slices.Sorted(slices.Values(ahead)), voters/2+1
	for i := 0; i+need <= len(sorted); i++ {
		if group := sorted[i : i+need]; group[need-1]-group[0] <= clockAgree {
			return median(group), true
		}
	}
	return 0, false
}
