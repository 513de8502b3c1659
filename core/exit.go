package core

import (
	"errors"
	"fmt"

	"github.com/barrage-im/barrage/core/datadir"
	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/replica"
)

// Fault means that the data directory is damaged. The process must end, and a restart does not help.
type Fault struct{ Err error }

func (f *Fault) Error() string {
	return f.Err.Error() + "; to repair: if barrage core status shows a leader for every shard, move this data directory away and start the node again, so that it joins under a new id; otherwise keep it, because it may hold the last copy (runbook replica-damaged)"
}

func (f *Fault) Unwrap() error { return f.Err }

// ExitCode returns 3.
func (f *Fault) ExitCode() int { return 3 }

// errReplaced is wrapped when a restore has replaced the node's cluster.
var errReplaced = errors.New("replaced by")

// Mismatch means that the data directory is whole, but belongs to another node, another cluster or a newer version.
// The process must end, and a restart does not help.
type Mismatch struct{ Err error }

func (m *Mismatch) Error() string { return m.Err.Error() }
func (m *Mismatch) Unwrap() error { return m.Err }

// Replaced reports whether a restore has replaced the node's cluster.
func (m *Mismatch) Replaced() bool { return errors.Is(m.Err, errReplaced) }

// ExitCode returns 4.
func (m *Mismatch) ExitCode() int { return 4 }

// classify marks the errors that a restart cannot fix. A disk that stalls or fails is not among them, because exit code 3
// tells operators to discard the data directory, which may be intact.
func classify(err error) error {
	switch {
	case machine.IsNewer(err), errors.Is(err, replica.ErrOtherCluster):
		return &Mismatch{err}
	case errors.Is(err, replica.ErrCorrupt), errors.Is(err, machine.ErrCorrupt):
		return &Fault{err}
	}
	return err
}

// classifyOpen is classify for opening the replicas. Their node and cluster come from datadir.MemberFile, so another one means
// that the files of the directory contradict each other.
func classifyOpen(err error) error {
	if errors.Is(err, replica.ErrOtherNode) || errors.Is(err, replica.ErrOtherCluster) {
		return &Fault{fmt.Errorf("%s contradicts the other files: %w", datadir.MemberFile, err)}
	}
	return classify(err)
}
