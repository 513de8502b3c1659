package replica

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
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
	w.latest, w.ended = [...]time.Duration{took, w.latest[0], w.latest[1]}, now
}

// slow reports whether one write takes twice the unit of time, or each of the latest three has taken 0.4 of it.
func (w *writeTimes) slow(running, unit time.Duration, now time.Time) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if now.Sub(w.ended) > writeTimesLast {
		return running > 2*unit
	}
	return max(running, w.latest[0]) > 2*unit || slices.Min(w.latest[:]) > unit*2/5
}

// WriteTime returns how long the latest write to a log has taken.
func (n *Node) WriteTime() time.Duration {
	n.writes.mu.Lock()
	defer n.writes.mu.Unlock()
	return n.writes.latest[0]
}

// unit is the time by which a replica is considered slow. An operator who sets a longer heartbeat expects longer delays.
func (n *Node) unit() time.Duration { return max(n.cfg.Heartbeat, time.Second) }

func (s *Shard) slowDisk(now time.Time) bool {
	return s.node.writes.slow(s.logs.Hung(now), s.node.unit(), now)
}

// unfitToLead is stricter than slowDisk, so that nodes whose disks are about equally slow keep their leader.
func (s *Shard) unfitToLead(now time.Time) bool {
	return s.node.writes.slow(s.logs.Hung(now), s.node.unit()/2, now) || s.differs.isSet() || s.abstention.isSet() || s.misaddressed.Load() ||
		s.NearlyFull()
}

// leaveIfUseless hands the leadership over if this node's disk is slow or nearly full, its state differs, or its address
// is in doubt. Every commit waits for the leader's disk, and the leader's state decides what is acknowledged.
func (s *Shard) leaveIfUseless(now time.Time) {
	if now.Before(s.nextHandOver) {
		return
	}
	switch {
	case s.slowDisk(now):
		to, ok := s.fasterVoter(now)
		if !ok {
			return
		}
		s.log.Warn("the disk is slow; handing over the leadership", "shard", s.id, "to", to.ID)
		// Raft's own transfer would wait for the disk at each step. If this election fails, an ordinary one follows.
		s.run(func(context.Context) {
			request := &raft.TimeoutNowRequest{RPCHeader: s.header()}
			if err := s.trans.SendTimeoutNow(to.server().ID, to.server().Address, request); err != nil {
				s.log.Warn("could not hand over the leadership", "shard", s.id, "to", to.ID, "error", err)
			}
		})
	case s.differs.isSet(), s.checkAddress(), s.NearlyFull() && s.hasFitVoter():
		s.run(func(ctx context.Context) {
			if err := s.Transfer(ctx, ""); err != nil {
				s.log.Warn("this replica should not lead, but the leadership could not be transferred", "shard", s.id, "error", err)
			}
		})
	default:
		return
	}
	s.nextHandOver = now.Add(3 * s.node.unit())
}

// hasFitVoter reports whether another voter responds to this leader and is fit to lead.
func (s *Shard) hasFitVoter() bool {
	return slices.ContainsFunc(s.Peers(), func(p Peer) bool {
		return p.Voter && p.ID != s.node.cfg.Node && s.Responds(p.ID) && !s.followers.Get(s.raft.CurrentTerm(), p.ID).Unfit
	})
}

// checkAddress reports whether the other members have not accepted the address that this node advertises. Such a node
// can win an election, because it dials the others. But they would relay their proposals to that address.
func (s *Shard) checkAddress() (wrong bool) {
	peers := s.Peers()
	wrong = len(peers) > 1 && slices.ContainsFunc(peers, func(p Peer) bool { return p.ID == s.node.cfg.Node && p.Address != s.node.cfg.Address })
	s.misaddressed.Store(wrong)
	return wrong
}

// fasterVoter returns the voter that should lead, if a quorum is fit and has all entries without this node. If a write
// hangs, nothing is lost by trying with fewer: the others may reach a voter that this node does not.
func (s *Shard) fasterVoter(now time.Time) (best Peer, ok bool) {
	term, last := s.raft.CurrentTerm(), s.raft.LastIndex()
	if first, ok := s.logs.LastOverlap(); ok {
		last = min(last, first) // responses to later entries wait behind this one
	}
	voters, fit := 0, 0
	for _, p := range s.Peers() {
		if !p.Voter {
			continue
		}
		voters++
		if f := s.followers.Get(term, p.ID); f.Match >= last && !f.Unfit && s.trans.Responds(p.Address) {
			fit++
			if fit == 1 || s.priority(p.ID) > s.priority(best.ID) {
				best = p
			}
		}
	}
	return best, fit > voters/2 || fit > 0 && voters > 2 && s.logs.Hung(now) > 2*s.node.unit()
}
