package replica

import (
	"errors"
	"time"

	"github.com/hashicorp/raft"
)

// Errors of Shard.Problem.
var (
	ErrStopped  = errors.New("this node has stopped voting because its disk was full: free some space, and it restarts by itself")
	ErrDiffers  = errors.New("this replica's state differs from that of the others: keep its data directory, and follow the runbook replica-differs")
	ErrNoLeader = errors.New("no leader: too few core nodes reach each other, or an election is running")
	ErrSlowDisk = errors.New("the disk is slow")
	ErrBehind   = errors.New("this replica is behind its leader")
)

// Problem returns the reason why this replica cannot serve edges well, or nil if it can. It is cheap, and its text
// changes only when the reason does.
func (s *Shard) Problem() error {
	now := time.Now()
	_, _, hasLeader := s.Leader()
	switch {
	case s.raftState() == raft.Shutdown:
		return ErrStopped
	case s.differs.isSet():
		return ErrDiffers
	case !hasLeader:
		return ErrNoLeader
	case s.slowDisk(now):
		return ErrSlowDisk
	case s.behind(now):
		return ErrBehind
	}
	return nil
}

func (s *Shard) behind(now time.Time) bool {
	lag, starting := s.lag.at(s.AppliedIndex(), now)
	return starting || lag > behindAfter || !s.CaughtUp()
}

// reportProblem sets the metrics, and logs the problems that nothing else does. Node.watchWrites calls it.
func (s *Shard) reportProblem(now time.Time) {
	lag, _ := s.lag.at(s.AppliedIndex(), now)
	s.metrics.lag.Set(lag.Seconds())
	s.checkAddress(s.group(s.Term()))

	problem := s.Problem()
	if errors.Is(problem, ErrNoLeader) {
		s.lag.lostLeader()
	}

	for reason, present := range map[string]bool{
		"stopped":   errors.Is(problem, ErrStopped),
		"no_leader": errors.Is(problem, ErrNoLeader),
		"slow_disk": s.slowDisk(now),
		"behind":    s.behind(now),
		"no_vote":   s.abstention.isSet(),
		"differs":   s.differs.isSet() || s.Disputed(),
		"disk_full": s.NearlyFull(),
	} {
		value := 0.0
		if present {
			value = 1
		}
		s.metrics.problem.WithLabelValues(reason).Set(value)
	}

	// Log only when the state changes.
	slow := errors.Is(problem, ErrSlowDisk) || lag > behindAfter
	switch {
	case slow && !s.reportedSlow:
		s.log.Warn("this replica does not keep up", "shard", s.id, "problem", problem, "lag", lag, "write", s.node.WriteTime())
	case !slow && s.reportedSlow:
		s.log.Info("this replica keeps up again", "shard", s.id)
	}
	s.reportedSlow = slow
}
