package replica

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/barrage-im/barrage/core/replica/election"
)

// writeTimes are the durations of a node's latest writes to its logs.
type writeTimes struct {
	mu     sync.Mutex // guards the fields below
	latest [3]time.Duration
	ended  time.Time // of latest[0]
}

func (w *writeTimes) add(took time.Duration, now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.latest = [...]time.Duration{took, w.latest[0], w.latest[1]}
	w.ended = now
}

// recent returns the durations of the latest writes, the newest first. They are zero if the writes ended long ago.
func (w *writeTimes) recent(now time.Time) [3]time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	if now.Sub(w.ended) > writeTimesLast {
		return [3]time.Duration{}
	}
	return w.latest
}

// hangs reports whether the current or the latest write has taken more than two units.
func (w *writeTimes) hangs(currentWriteAge, unit time.Duration, now time.Time) bool {
	return max(currentWriteAge, w.recent(now)[0]) > 2*unit
}

// slow reports whether the disk is too slow to serve edges: a write hangs, or each of the latest three has taken more than
// 0.4 units. Leadership does not depend on this: see slow_leader.go.
func (w *writeTimes) slow(currentWriteAge, unit time.Duration, now time.Time) bool {
	recent := w.recent(now)
	return w.hangs(currentWriteAge, unit, now) || slices.Min(recent[:]) > unit*2/5
}

// WriteTime returns how long the latest write to a log has taken.
func (n *Node) WriteTime() time.Duration {
	n.writes.mu.Lock()
	defer n.writes.mu.Unlock()
	return n.writes.latest[0]
}

// unit is the base of all thresholds for a slow replica. An operator who sets a longer heartbeat expects longer
// delays.
func (n *Node) unit() time.Duration { return max(n.cfg.Heartbeat, time.Second) }

func (s *Shard) slowDisk(now time.Time) bool {
	return s.node.writes.slow(s.logs.Hung(now), s.node.unit(), now)
}

func (s *Shard) health(unit time.Duration, now time.Time) election.Health {
	return election.Health{
		WriteHangs:   s.node.writes.hangs(s.logs.Hung(now), unit, now),
		NearlyFull:   s.NearlyFull(),
		Differs:      s.differs.isSet(),
		Misaddressed: s.misaddressed.Load(),
		Abstains:     s.abstention.isSet(),
	}
}

// unfitToLead reports whether this follower should ask not to be made the leader. Its limit for a write is half of
// a leader's, so that nodes whose disks all hang keep their leader.
func (s *Shard) unfitToLead(now time.Time) bool {
	return s.health(s.node.unit()/2, now).Unfit()
}

// stepDownIfUnhealthy transfers the leadership if this node has become a bad leader.
func (s *Shard) stepDownIfUnhealthy(now time.Time) {
	if now.Before(s.nextStepDown) {
		return
	}

	group := s.group(s.Term())
	s.checkAddress(group)

	switch group.StepDown(s.health(s.node.unit(), now)) {
	case election.ForceElection:
		to, ok := s.fasterVoter(now)
		if !ok {
			return
		}
		s.log.Warn("the disk is slow; transferring the leadership", "shard", s.id, "to", to.ID)
		// If this election fails, an ordinary one follows.
		s.run(func(context.Context) {
			request := &raft.TimeoutNowRequest{RPCHeader: s.header()}
			if err := s.trans.SendTimeoutNow(to.server().ID, to.server().Address, request); err != nil {
				s.log.Warn("could not transfer the leadership", "shard", s.id, "to", to.ID, "error", err)
			}
		})
	case election.Transfer:
		s.run(func(ctx context.Context) {
			if err := s.Transfer(ctx, ""); err != nil {
				s.log.Warn("this replica should not lead, but the leadership could not be transferred", "shard", s.id, "error", err)
			}
		})
	case election.Stay:
		return
	}
	s.nextStepDown = now.Add(3 * s.node.unit())
}

// checkAddress records whether the other members have accepted the address that this node advertises.
func (s *Shard) checkAddress(group election.Group) {
	s.misaddressed.Store(group.Misaddressed(s.node.cfg.Address))
}

// fasterVoter returns the voter that should take over because this leader's writes hang.
func (s *Shard) fasterVoter(now time.Time) (Peer, bool) {
	lastIndex := s.raft.LastIndex()
	if first, ok := s.logs.LastOverlap(); ok {
		// The followers' responses to later entries are delayed until this leader's own write has ended. So do not
		// require that they have confirmed those entries.
		lastIndex = min(lastIndex, first)
	}
	writeHangs := s.logs.Hung(now) > 2*s.node.unit()

	voter, ok := s.group(s.Term()).FasterVoter(lastIndex, writeHangs, s.priority)
	return peerOf(voter), ok
}
