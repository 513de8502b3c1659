package upstream

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/barrage-im/barrage/edge-node/overload"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A laneSet has the lanes to all shards, and the roster of members that they report. Only its
// methods take more than one of its locks, always in this order: delivering, roster.mu, mu.
type laneSet struct {
	// Set by init, never changed.
	cfg    *Config
	met    *metrics
	core   *coreView
	wake   chan struct{} // has a value when a lane may have something to send
	expiry chan struct{} // has a value when a lane may have responses that expire must deliver

	// delivering is held while responses are delivered to their owners: from taking them
	// off a lane until the lane may continue.
	delivering sync.Mutex

	roster  roster
	senders atomic.Uint64 // the number of the newest Sender

	mu      sync.Mutex // guards byShard and its lanes
	byShard map[uint32]*lane
}

func (s *laneSet) init(cfg *Config, met *metrics, core *coreView) {
	s.cfg = cfg
	s.met = met
	s.core = core
	s.wake = make(chan struct{}, 1)
	s.expiry = make(chan struct{}, 1)
	s.byShard = make(map[uint32]*lane)
	s.roster.init()
}

// push appends a client's command to the lane of its room.
func (s *laneSet) push(o *op) *protocol.Error {
	now := time.Now()
	s.mu.Lock()
	shard, ok := s.core.shard(o.room)
	if !ok {
		s.mu.Unlock()
		return unavailable()
	}

	l := s.lane(shard, now)
	laneDown := !l.open && now.Sub(l.stoppedAt) >= s.cfg.BufferTimeout
	shardSilent := l.pending(now, silenceLimit) && s.core.shardsMayBeSpread()
	if laneDown || shardSilent {
		s.mu.Unlock()
		return unavailable()
	}

	err := l.offer(o, now)
	hasUnsent := len(l.queue) > l.sent
	s.mu.Unlock()

	if err == ErrLaneFull {
		s.cfg.Overload.Shed(o.class, overload.Queue, 1)
	}
	if hasUnsent {
		s.signal()
	}
	return err
}

// admit is the part of push that applies the rate limits. A publish that has no lane yet is left to push.
func (s *laneSet) admit(o *op) *protocol.Error {
	s.mu.Lock()
	defer s.mu.Unlock()

	shard, ok := s.core.shard(o.room)
	l := s.byShard[shard]
	if !ok || l == nil {
		return nil
	}

	err := l.admit(o, time.Now())
	if err != nil && len(l.queue) > l.sent {
		s.signal()
	}
	return err
}

func (s *laneSet) refund(a *Admission) {
	s.mu.Lock()
	defer s.mu.Unlock()
	a.refund()
}

// lane returns the lane to a shard. If it creates one while there is a link, the lane
// starts immediately. Caller holds mu.
func (s *laneSet) lane(shard uint32, now time.Time) *lane {
	l := s.byShard[shard]
	if l == nil {
		l = newLane(shard, now)
		l.time.welcome(shard, s.core.link.Load())
		s.byShard[shard] = l
		if s.core.link.Load() != nil {
			l.restart(s.lease(), now)
		}
	}
	return l
}

func (s *laneSet) lease() []byte {
	return encodeLease(s.cfg.Edge, s.cfg.Region, uint32(s.cfg.TTL.Milliseconds()), rpc.NewestReshard(s.core.state.Load()))
}

// signal wakes the goroutine that sends proposals.
func (s *laneSet) signal() { notify(s.wake) }

// takeProposals collects the proposals that can be sent now. It also returns when the
// next one will be ready; zero: when something changes.
func (s *laneSet) takeProposals(proposals []*rpc.Proposal) ([]*rpc.Proposal, time.Time) {
	now := time.Now()
	var next time.Time
	wakeBy := func(t time.Time) {
		if !t.IsZero() && (next.IsZero() || t.Before(next)) {
			next = t
		}
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	for _, ln := range s.byShard {
		// A lane that was reset starts its next generation when its backoff has passed.
		if !ln.open && !ln.resumeAt.IsZero() {
			if now.Before(ln.resumeAt) {
				wakeBy(ln.resumeAt)
				continue
			}
			ln.restart(s.lease(), now)
			if len(ln.givenUp) > 0 {
				notify(s.expiry)
			}
		}

		sentBefore := ln.sent
		p, due := ln.take(now)
		if p != nil {
			proposals = append(proposals, p)
			s.met.commands.Add(float64(ln.sent - sentBefore))
		}
		wakeBy(due)
	}
	return proposals, next
}

// reset starts the next generation of a lane, after the backoff that core requested.
func (s *laneSet) reset(r *rpc.LaneReset) {
	now := time.Now()
	s.mu.Lock()
	if l := s.byShard[r.GetShard()]; l != nil && l.open && l.generation == r.GetGeneration() {
		wait := max(time.Duration(r.GetRetryAfterMs())*time.Millisecond, minResetWait)
		l.stop(now.Add(min(wait, maxBackoff)), now)
		if code := protocol.Code(r.GetCode()); code == protocol.DiskFull || code == protocol.Overloaded {
			l.waitingSince = time.Time{} // the leader has responded, and would say the same through any node
		}
	}
	s.mu.Unlock()

	s.met.resets.WithLabelValues(protocol.Code(r.GetCode()).Name()).Inc()
	s.signal()
}

// renewLeases queues a lease on each open lane.
func (s *laneSet) renewLeases() {
	s.mu.Lock()
	for _, l := range s.byShard {
		if l.open {
			_ = l.push(&op{kind: opLease, data: s.lease()})
		}
	}
	s.mu.Unlock()

	s.signal()
}

// useLink makes l the current link, and restarts every lane on it. It returns the previous link, or nil.
func (s *laneSet) useLink(l *link, now time.Time) *link {
	s.mu.Lock()
	previousLink := s.core.link.Swap(l)
	for shard, ln := range s.byShard {
		ln.time.welcome(shard, l)
		ln.restart(s.lease(), now)
	}
	s.mu.Unlock()
	return previousLink
}

// dropLink stops every lane, and returns the link that has ended.
func (s *laneSet) dropLink(now time.Time) *link {
	s.mu.Lock()
	defer s.mu.Unlock()

	l := s.core.link.Swap(nil)
	for _, ln := range s.byShard {
		ln.stop(time.Time{}, now)
	}
	return l
}

// silentShards returns the shards whose lanes have had no result for responseTimeout.
func (s *laneSet) silentShards(now time.Time) (shards []uint32) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for shard, ln := range s.byShard {
		if ln.pending(now, responseTimeout) {
			shards = append(shards, shard)
		}
	}
	return shards
}

// stuck reports whether the link should end because a lane gets no response. With several placements the cause may be a
// far region that is partitioned. Then only that lane restarts, which also frees what it uses of the node's budget for
// this edge.
func (s *laneSet) stuck(now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, ln := range s.byShard {
		if !ln.stuck(now, silenceLimit) {
			continue
		}
		if !s.core.shardsMayBeSpread() {
			return true
		}
		ln.stop(now, now) // without a backoff, so takeProposals restarts the lane at once
		s.signal()
	}
	return false
}

// pending counts the commands of clients that await a response.
func (s *laneSet) pending() int {
	s.mu.Lock()
	defer s.mu.Unlock()

	n := 0
	for _, l := range s.byShard {
		n += len(l.reactions.rooms) + l.reactions.queued + len(l.givenUp) + l.undelivered
		for _, o := range l.queue {
			if o.ownerWaits() {
				n++
			}
		}
	}
	return n
}
