package replica

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/barrage-im/barrage/core/replica/election"
	"github.com/barrage-im/barrage/core/replica/raftlog"
	"github.com/barrage-im/barrage/core/replica/store"
)

// loadShard opens the log and loads the state.
func loadShard(n *Node, id uint32) (_ *Shard, err error) {
	lastTerm, deleted, err := n.finishDeletion(id)
	if err != nil {
		return nil, err
	}

	dir := shardDir(n.cfg.Dir, id)
	walDir := filepath.Join(dir, "log")
	if err := makeDir(n.cfg.Dir, walDir); err != nil {
		return nil, err
	}

	s := &Shard{
		id:      id,
		node:    n,
		log:     n.log,
		codec:   n.cfg.Codec(id),
		metrics: n.metrics.shard(id),
		notify:  make(chan bool, 16),
		halted:  make(chan struct{}),
	}

	// A split in this process has already loaded the machine of its child.
	child := n.takePendingChild(id)
	if child != nil {
		s.machine = child.machine
	} else {
		s.machine = n.cfg.Machine(id)
	}

	s.ctx, s.cancel = context.WithCancel(n.ctx)
	s.clock.clock = n.cfg.Clock
	s.clock.changed = n.clockChanged
	s.leadership.changed = make(chan struct{})
	if s.codec.Frame == nil {
		return nil, fmt.Errorf("shard %d has no codec", id)
	}

	s.abstention.logEnds = map[string]election.LogEnd{}
	if err := errors.Join(s.abstention.open(filepath.Join(dir, abstainFile)), s.differs.open(filepath.Join(dir, differsFile))); err != nil {
		return nil, err
	}
	if err := s.wiped.open(filepath.Join(dir, wipedFile)); err != nil {
		return nil, err
	}

	if s.logs, err = raftlog.Open(s.logOptions(walDir)); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, s.logs.Abort())
		}
	}()

	if s.snaps, err = openSnapshots(filepath.Join(dir, "snapshots"), s); err != nil {
		return nil, err
	}
	if deleted {
		if err := s.restoreTerm(lastTerm); err != nil {
			return nil, fmt.Errorf("shard %d: %w", id, err)
		}
	}

	if err := s.logs.CheckProgress(s.snaps.index()); err != nil {
		return nil, fmt.Errorf("shard %d: %w", id, err)
	}

	// Only the shards of a new cluster and the children of splits begin with members. All others wait for a leader.
	if len(n.cfg.Bootstrap) > 0 && slices.Contains(n.cfg.Shards, id) && !deleted {
		if err := s.bootstrap(n.cfg.Bootstrap); err != nil {
			return nil, fmt.Errorf("bootstrap shard %d: %w", id, store.WrapCorruption(err))
		}
	}
	if err := s.bootstrapChild(child); err != nil {
		return nil, fmt.Errorf("shard %d: %w", id, store.WrapCorruption(err))
	}

	// This is a deliberate bug for tests: see planted.go.
	if plantedSecondGroup && !slices.Contains(n.cfg.Shards, id) {
		_ = s.bootstrap([]Peer{{ID: n.cfg.Node, Address: n.cfg.Address, Voter: true}})
	}

	if err := s.loadState(child); err != nil {
		return nil, store.WrapCorruption(err)
	}
	return s, nil
}

// replay applies the entries of the log up to an index, before Raft has started. Without a leader, Raft would apply
// nothing, and the state may be thousands of entries old.
func (s *Shard) replay(upTo uint64) error {
	last, err := s.logs.LastIndex()
	if err != nil {
		return err
	}

	for i := max(s.position.Index, s.snaps.index()) + 1; i <= min(upTo, last); i++ {
		entry := &raft.Log{}
		if err := s.logs.GetLog(i, entry); err != nil {
			return fmt.Errorf("shard %d: replay entry %d: %w", s.id, i, err)
		}
		if entry.Type != raft.LogCommand && entry.Type != raft.LogConfiguration {
			continue // as Raft does
		}

		s.view.Lock()
		_, err := s.applyLocked([]*raft.Log{entry}, make([]any, 1))
		s.view.Unlock()
		if err != nil {
			return err
		}
	}
	return nil
}

// loadState checks the log, the snapshot mark and the state against each other, and loads the state. After a crash,
// one of them may be behind the others, within the bounds that follow from the order of writes. Beyond these bounds,
// data was lost or damaged.
func (s *Shard) loadState(child *pendingChild) error {
	pos, err := s.node.store.Position(s.id)
	if err != nil {
		return err
	}
	truncatable, err := s.node.store.TruncatableIndex(s.id)
	if err != nil {
		return err
	}
	firstLogIndex, err := s.logs.FirstIndex()
	if err != nil {
		return err
	}
	lastLogIndex, err := s.logs.LastIndex()
	if err != nil {
		return err
	}
	snapshotIndex := s.snaps.index()

	switch {
	case snapshotIndex > truncatable:
		// The store is made durable up to an index before a snapshot is marked there, so the store has lost data.
		return fmt.Errorf("shard %d: the state store ends at %d, the log was truncated up to %d: %w", s.id, max(pos.Index, truncatable), snapshotIndex, ErrCorrupt)
	case pos.Index > lastLogIndex && pos.Index > pos.Restored && pos.Index > snapshotIndex && !s.node.cfg.salvage:
		// Entries are durable in the log before they are applied. This state is not from a snapshot, so the log has lost data.
		return fmt.Errorf("shard %d: the log ends at %d, but %d was applied: %w", s.id, lastLogIndex, pos.Index, ErrCorrupt)
	}

	if lastLogIndex > 0 && snapshotIndex > lastLogIndex {
		// The process has crashed after it marked a peer's snapshot and before it cleared the log.
		if err := s.logs.DeleteRange(firstLogIndex, lastLogIndex); err != nil {
			return err
		}
		lastLogIndex = 0
	}

	// An interrupted snapshot or split may have left other generations.
	if err := s.node.store.Purge(s.id, pos.Generation); err != nil {
		return err
	}

	if child != nil {
		s.inheritClock(child.parent, pos.Term)
	} else if err := s.machine.Load(s.node.store.Reader(s.space(pos.Generation))); err != nil {
		return fmt.Errorf("load state of shard %d: %w", s.id, err)
	}
	s.setPosition(pos)
	s.measureMachine()

	s.noteTime(pos.Term)
	if err := s.readTime(lastLogIndex); err != nil {
		return err
	}
	s.clock.resume(s.node.savedClocks[s.id])
	return nil
}

// readTime sets the clock to the time of the last entry in the log. The state may be far behind it, and this node may
// become the leader before it has applied the rest.
func (s *Shard) readTime(last uint64) error {
	first, err := s.logs.FirstIndex()
	if err != nil || last == 0 || s.codec.Time == nil {
		return err
	}

	for i, searched := last, 0; i >= first && searched < timeEntries; i, searched = i-1, searched+1 {
		var entry raft.Log
		if err := s.logs.GetLog(i, &entry); err != nil {
			return fmt.Errorf("shard %d: read the time of entry %d: %w", s.id, i, err)
		}
		if ms := s.timeOf(&entry); ms != 0 {
			s.clock.observe(entry.Term, ms)
			return nil
		}
	}
	return nil
}
