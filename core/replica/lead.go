package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/barrage-im/barrage/protocol/ops/steady"
)

// leadership is what this node knows about the leader of a shard.
type leadership struct {
	leading    atomic.Bool  // this node is elected, and has also applied the first entry of its term
	elected    atomic.Bool  // this node leads according to Raft, but may not have applied all earlier entries yet
	transfers  sync.Mutex   // held during a transfer that this node has started: one at a time
	stuckSince atomic.Int64 // when Raft began to refuse entries because of a transfer, as steady.Nano; 0: it accepts them

	misaddressed atomic.Bool // the latest result of checkAddress
	nextStepDown time.Time   // stepDownIfUnhealthy does nothing before this time; owned by the goroutine lead
	nextTakeOver time.Time   // the same for replaceSlowLeader; owned by the prober

	mu      sync.Mutex // guards the field below
	changed chan struct{}
}

// Leader returns the shard's leader, as far as this node knows.
func (s *Shard) Leader() (id, address string, ok bool) {
	leaderAddress, leaderID := s.raft.LeaderWithID()
	return string(leaderID), string(leaderAddress), leaderID != ""
}

// IsLeader reports whether this node leads the shard and accepts proposals.
func (s *Shard) IsLeader() bool { return s.elected.Load() }

// Term returns the newest Raft term that this replica knows.
func (s *Shard) Term() uint64 { return s.raft.CurrentTerm() }

// LeaderChanges returns a channel that is closed at the next change of leadership. To miss no change, call it before
// Leader.
func (s *Shard) LeaderChanges() <-chan struct{} {
	s.leadership.mu.Lock()
	defer s.leadership.mu.Unlock()
	return s.changed
}

func (s *Shard) leaderChanged() {
	s.leadership.mu.Lock()
	defer s.leadership.mu.Unlock()
	close(s.changed)
	s.changed = make(chan struct{})
}

// lead is the goroutine that follows elections. It opens and closes the proposer, and proposes ticks and the first
// batch of a term.
func (s *Shard) lead(ctx context.Context) {
	observations := make(chan raft.Observation, 16)
	observer := raft.NewObserver(observations, false, func(o *raft.Observation) bool {
		_, ok := o.Data.(raft.LeaderObservation)
		return ok
	})
	s.raft.RegisterObserver(observer)
	defer s.raft.DeregisterObserver(observer)

	// The ticker is stopped while this node follows, because wake-ups are most of the CPU cost of an idle follower.
	every := min(tickEvery, s.node.cfg.Heartbeat/2)
	tick := time.NewTicker(every)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case lead := <-s.notify:
			s.setLeading(lead)
			tick.Reset(every)
		case <-observations:
			s.leaderChanged()
			s.updateMetrics()
		case <-tick.C:
			s.updateMetrics()
			if s.elected.Load() {
				s.stepDownIfUnhealthy(time.Now())
				s.tick()
				s.checkStuck(ctx)
			} else {
				tick.Stop()
			}
		}
	}
}

// updateMetrics sets the gauges about the leader and unreachable peers.
func (s *Shard) updateMetrics() {
	known, unreachable := 0.0, 0.0
	if _, _, ok := s.Leader(); ok {
		known = 1
	}
	if s.elected.Load() {
		for _, p := range s.Peers() {
			if p.ID != s.node.cfg.Node && !s.trans.Responds(p.ID) {
				unreachable++
			}
		}
	}

	s.metrics.known.Set(known)
	s.metrics.unreachable.Set(unreachable)
}

// setLeading records that this node has won or lost the leadership of the shard.
func (s *Shard) setLeading(lead bool) {
	if lead {
		s.startClock()
	} else {
		s.clock.follow()
	}

	s.elected.Store(lead)
	if !lead {
		s.leading.Store(false)
		s.stuckSince.Store(0)
		s.metrics.leader.Set(0)
		s.proposer.follow(ErrNotLeader)
	} else {
		s.endAbstention() // no voter had a more complete log
		s.metrics.leader.Set(1)
		s.log.Info("leading", "shard", s.id, "term", s.raft.CurrentTerm())
		s.startTerm(s.raft.CurrentTerm())
	}
	s.leaderChanged()
}

// startTerm opens the proposer. The term's first batch is proposed before all others. Until it is applied, this
// node may not have applied all entries of earlier leaders.
func (s *Shard) startTerm(term uint64) {
	if s.codec.Term == nil {
		// This shard has no first batch, so a barrier shows when the earlier entries are applied.
		s.proposer.lead(nil)
		f := s.raft.Barrier(0)
		s.run(func(context.Context) {
			if f.Error() == nil {
				s.termStarted(term)
			}
		})
		return
	}

	s.proposer.lead([]commandBatch{{bytes: s.codec.Term(s.node.cfg.Node), done: func(_ int, _ any, err error) {
		switch {
		case err == nil:
			s.termStarted(term)
		case errors.Is(err, raft.ErrLeadershipTransferInProgress):
			// Raft refuses entries because of a transfer. checkStuck handles this.
		}
	}}})
}

func (s *Shard) termStarted(term uint64) {
	if s.elected.Load() && s.raft.CurrentTerm() == term {
		s.leading.Store(true)
	}
}

// tick proposes an entry when the machine is due and no other entry moves its clock, or when the log has been silent
// for too long. It also proposes a term's first batch again if a transfer has refused it.
func (s *Shard) tick() {
	if !s.leading.Load() && s.stuckSince.Load() != 0 {
		s.startTerm(s.raft.CurrentTerm())
		return
	}

	due := s.due.Load()
	silence, idle := s.proposer.idle()
	stale := silence > s.node.cfg.SilentFor
	machineIsDue := due != 0 && due <= s.clock.now()
	if s.codec.Tick != nil && idle && (stale || machineIsDue) {
		s.Submit(s.codec.Tick(), func(int, any, error) {})
	}
}

// idle reports whether no batch needs an entry or is in flight, and the time since the last entry.
func (p *proposer) idle() (silent time.Duration, idle bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return time.Since(p.lastProposed), !p.urgent() && p.inFlight == 0
}

// transferSeen records whether Raft refuses entries because of a transfer.
func (s *Shard) transferSeen(err error) {
	if errors.Is(err, raft.ErrLeadershipTransferInProgress) {
		s.stuckSince.CompareAndSwap(0, steady.Nano(time.Now()))
	} else {
		s.stuckSince.Store(0)
	}
}

// checkStuck ends the process when this leader has refused entries for longer than a transfer can take. Because of a
// bug in hashicorp/raft, a failed transfer can leave Raft refusing entries for ever, and only a restart helps. If the
// other voters could not elect a leader without this node, checkStuck first waits longer for the transfer's target.
func (s *Shard) checkStuck(ctx context.Context) {
	since := s.stuckSince.Load()
	if since == 0 {
		return
	}

	timeout := 2 * s.node.cfg.Heartbeat
	if !s.group(s.Term()).QuorumWithoutSelf() {
		timeout = stuckAlone
	}
	if stuckFor := time.Since(steady.Time(since)); stuckFor > timeout {
		s.node.fatal(fmt.Errorf("shard %d: a leadership transfer has been stuck for %s, because of a bug in hashicorp/raft: restart this node", s.id, stuckFor.Round(time.Millisecond)))
		return
	}

	// Try another entry. If Raft accepts it, stuckSince is cleared.
	s.transferSeen(s.proposeEmpty(ctx))
}

// proposeEmpty proposes an empty entry, to check whether Raft accepts entries.
func (s *Shard) proposeEmpty(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, s.node.cfg.Heartbeat)
	defer cancel()
	err := s.await(ctx, s.raft.Barrier(0))
	if errors.Is(err, context.DeadlineExceeded) {
		return nil // accepted: Raft would have refused it at once
	}
	return err
}

// Verify returns nil if this node leads the shard and has applied everything
// that was acknowledged before the call, so that a View after it is
// linearizable. It returns ErrNotLeader otherwise.
func (s *Shard) Verify(ctx context.Context) error {
	// The term's first entry is applied, so all entries of earlier leaders are applied too. This node's own
	// acknowledgements are sent only after the entry is applied.
	if !s.leading.Load() {
		return ErrNotLeader
	}

	stopHurrying := s.trans.HurryHeartbeats()
	defer stopHurrying()

	term := s.raft.CurrentTerm()
	began := time.Now()
	err := s.await(ctx, s.raft.VerifyLeader())
	if err == nil && slices.ContainsFunc(s.Peers(), func(p Peer) bool { return !p.Voter }) {
		err = s.awaitQuorum(ctx, term, began) // Raft counts the responses of learners too
	}

	if err == nil || ctx.Err() != nil {
		return err
	}
	return fmt.Errorf("%w: %w", ErrNotLeader, err)
}
