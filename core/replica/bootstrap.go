package replica

import (
	"math/rand/v2"

	"github.com/hashicorp/raft"

	"github.com/barrage-im/barrage/core/replica/store"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A shard's log begins at a random index, so that a re-created cluster does not use the same indexes again. Epochs of
// rooms are log indexes, and clients may return with an epoch of the old cluster. For two clusters that have written
// a billion entries each, the probability of a common index is one in two million.
const (
	// minStart is above the logs that began at 1. A restore shifts the inherited epochs of a split shard to below the
	// start, so it also leaves space for 128 generations of splits.
	minStart = 1 << 49
	maxStart = 1 << 52 // indexes stay below 2^53, because many JSON parsers lose digits above it
	// childDistance is how far a new shard's log begins above its parent's: at least this, and less than twice as far.
	childDistance = 1 << 41
)

func firstPosition() store.Position {
	index := minStart + rand.Uint64N(maxStart-minStart)
	return store.Position{Index: index, Term: 1, Restored: index}
}

// bootstrap makes peers the members of a shard that has none. The shard gets an empty state at a random index, as if
// it had installed a snapshot. Nodes that join later receive this state as a snapshot. If the process crashes in
// between, the shard still has no members, and bootstrap runs again.
func (s *Shard) bootstrap(peers []Peer) error {
	hasState, err := raft.HasExistingState(s.logs, s.logs, s.snaps)
	if err != nil || hasState {
		return err
	}

	position, err := s.node.store.Position(s.id)
	if err != nil {
		return err
	}
	if position.Index == 0 {
		position = firstPosition()
		if err := s.node.store.SwitchTo(s.id, position); err != nil {
			return err
		}
	}

	meta := raft.SnapshotMeta{
		Version:            raft.SnapshotVersionMax,
		ID:                 "first",
		Index:              position.Index,
		Term:               position.Term,
		ConfigurationIndex: position.Index,
	}
	for _, p := range peers {
		meta.Configuration.Servers = append(meta.Configuration.Servers, p.server())
	}
	return s.snaps.setMark(meta)
}

// PlanChild returns the first index and the members of a shard that is split from this one. Leader only.
func (s *Shard) PlanChild() (firstIndex uint64, members []*rpc.ShardMember) {
	for _, p := range s.Peers() {
		members = append(members, &rpc.ShardMember{Id: p.ID, Address: p.Address, Voter: p.Voter})
	}
	return s.LastIndex() + childDistance + rand.Uint64N(childDistance), members
}
