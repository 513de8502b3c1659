package replica

import (
	"errors"

	"github.com/hashicorp/raft"
)

// Errors of Shard.Problem.
var (
	ErrStopped  = errors.New("this node has stopped voting because its disk was full: free some space, then restart it")
	ErrNoLeader = errors.New("no leader: too few core nodes reach each other")
	ErrBehind   = errors.New("this replica is behind its leader")
	ErrDiffers  = errors.New("this replica's state differs from that of the others: keep its data directory, and follow the runbook replica-differs")
)

// Problem returns the reason why this replica cannot serve edges well, or nil if it can. It is cheap.
func (s *Shard) Problem() error {
	_, _, led := s.Leader()
	switch {
	case s.raft.State() == raft.Shutdown:
		return ErrStopped
	case !led:
		return ErrNoLeader
	case !s.CaughtUp():
		return ErrBehind
	}
	return nil
}
