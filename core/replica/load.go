package replica

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync/atomic"

	"github.com/hashicorp/raft"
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
		id: id, node: n, log: n.log, codec: n.cfg.Codec(id),
		metrics: n.metrics.shard(id), notify: make(chan bool, 16), halted: make(chan struct{}),
	}
	born := n.takeNewborn(id)
	if born != nil {
		s.machine = born.machine
	} else {
		s.machine = n.cfg.Machine(id)
	}
	s.ctx, s.cancel = context.WithCancel(n.ctx)
	s.clock.clock = n.cfg.Clock
	s.leadership.changed = make(chan struct{})
	if s.codec.Frame == nil {
		return nil, fmt.Errorf("shard %d has no codec", id)
	}
	s.abstention.ends = map[string]logEnd{}
	if err := errors.Join(s.abstention.open(filepath.Join(dir, abstainFile)), s.differs.open(filepath.Join(dir, differsFile))); err != nil {
		return nil, err
	}
	if err := s.forgotten.open(filepath.Join(dir, forgottenFile)); err != nil {
		return nil, err
	}
	progress, doubt, err := openProgress(filepath.Join(dir, progressFile))
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, progress.f.Close())
		}
	}()
	s.progress = progress
	tail := tailCheck{synced: progress.get().Synced.Index, salvage: n.cfg.salvage, cutting: s.abstain}
	if n.cfg.salvage {
		tail.cutting = func(why string) error {
			s.log.Warn("the end of the log is left out", "shard", id, "reason", why)
			return nil
		}
	} else if doubt != "" {
		if err := s.abstain(doubt); err != nil {
			return nil, err
		}
	}
	sealing := new(atomic.Bool)
	w, err := openLog(walDir, n.cfg.SegmentBytes, n.cfg.SegmentAge, sealing, tail, hcLog{log: n.log, name: "log"})
	if err != nil {
		return nil, fmt.Errorf("shard %d: %w", id, err)
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, w.Close())
		}
	}()
	s.logs = &guardedLog{WAL: w, shard: id, dir: walDir, sealing: sealing, of: s, hook: n.cfg.hooks.store, fatal: n.fatal, metrics: s.metrics}
	if s.snaps, err = openSnapshots(filepath.Join(dir, "snapshots"), s); err != nil {
		return nil, err
	}
	if deleted {
		if err := s.comeBack(lastTerm); err != nil {
			return nil, fmt.Errorf("shard %d: %w", id, err)
		}
	}
	// A copy of a running node has its files from different moments, and abstains anyway.
	if doubt == "" && !n.cfg.salvage {
		if err := s.checkProgress(); err != nil {
			return nil, fmt.Errorf("shard %d: %w", id, err)
		}
	}
	if len(n.cfg.Bootstrap) > 0 && slices.Contains(n.cfg.Shards, id) && !deleted {
		if err := s.bootstrap(n.cfg.Bootstrap); err != nil {
			return nil, fmt.Errorf("bootstrap shard %d: %w", id, storeError(err))
		}
	}
	if err := s.markBirth(born); err != nil {
		return nil, fmt.Errorf("shard %d: %w", id, storeError(err))
	}
	if plantedSecondGroup && !slices.Contains(n.cfg.Shards, id) {
		_ = s.bootstrap([]Peer{{ID: n.cfg.Node, Address: n.cfg.Address, Voter: true}})
	}
	if err := s.loadState(born); err != nil {
		return nil, storeError(err)
	}
	return s, nil
}

// checkProgress returns ErrCorrupt if the log has lost something that was on the disk.
func (s *Shard) checkProgress() error {
	was := s.progress.get()
	term, err := s.logs.GetUint64([]byte(keyCurrentTerm))
	if err != nil {
		return fmt.Errorf("read the term: %w: %w", err, ErrCorrupt)
	}
	if term < was.Term {
		return fmt.Errorf("the stored term is %d, but this node was in term %d: %w", term, was.Term, ErrCorrupt)
	}
	last, err := s.logs.LastIndex()
	if err != nil || max(last, s.snaps.index()) >= was.Synced.Index {
		return err
	}
	// An older release may have replaced the end of the log meanwhile, for a leader of a later term.
	var l raft.Log
	if last > 0 {
		if err := s.logs.GetLog(last, &l); err != nil {
			return err
		}
	}
	if l.Term > was.Synced.Term {
		return nil
	}
	return fmt.Errorf("the log ends at %d, but entry %d was on the disk: %w", last, was.Synced.Index, ErrCorrupt)
}

// replay applies the entries of the log up to an index, before Raft has started. Without a leader, Raft would apply
// nothing, and the state may be thousands of entries old.
func (s *Shard) replay(upTo uint64) error {
	last, err := s.logs.LastIndex()
	if err != nil {
		return err
	}
	for i := max(s.position.index, s.snaps.index()) + 1; i <= min(upTo, last); i++ {
		l := &raft.Log{}
		if err := s.logs.GetLog(i, l); err != nil {
			return fmt.Errorf("shard %d: replay entry %d: %w", s.id, i, err)
		}
		if l.Type != raft.LogCommand && l.Type != raft.LogConfiguration {
			continue // as Raft does
		}
		s.view.Lock()
		_, err := s.applyLocked([]*raft.Log{l}, make([]any, 1))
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
func (s *Shard) loadState(born *newborn) error {
	store := s.node.store
	pos, err := store.position(s.id)
	if err != nil {
		return err
	}
	floor, err := store.truncatableIndex(s.id)
	if err != nil {
		return err
	}
	first, err := s.logs.FirstIndex()
	if err != nil {
		return err
	}
	last, err := s.logs.LastIndex()
	if err != nil {
		return err
	}
	mark := s.snaps.index()
	switch {
	case mark > floor:
		return fmt.Errorf("shard %d: the state store ends at %d, the log was truncated up to %d: %w", s.id, max(pos.index, floor), mark, ErrCorrupt)
	case pos.index > last && pos.index > pos.restored && pos.index > mark && !s.node.cfg.salvage:
		// Entries are durable in the log before they are applied.
		return fmt.Errorf("shard %d: the log ends at %d, but %d was applied: %w", s.id, last, pos.index, ErrCorrupt)
	}
	if last > 0 && mark > last {
		// The process has crashed after it marked a peer's snapshot and before it cleared the log.
		if err := s.logs.DeleteRange(first, last); err != nil {
			return err
		}
		last = 0
	}
	if err := store.purge(s.id, pos.generation); err != nil {
		return err
	}
	if born != nil {
		s.inheritClock(born.parent)
	} else if err := s.machine.Load(reader{store.db, prefix(s.id, pos.generation)}); err != nil {
		return fmt.Errorf("load state of shard %d: %w", s.id, err)
	}
	s.setPosition(pos)
	s.noteTime()
	if err := s.readTime(last); err != nil {
		return err
	}
	if zero, ok := s.node.counted[s.id]; ok {
		s.clock.resume(zero)
	}
	return nil
}

// readTime sets the clock to the time of the last entry in the log. The state may be far behind it, and this node may
// become the leader before it has applied the rest.
func (s *Shard) readTime(last uint64) error {
	first, err := s.logs.FirstIndex()
	if err != nil || last == 0 || s.codec.Time == nil {
		return err
	}
	for i, n := last, 0; i >= first && n < timeEntries; i, n = i-1, n+1 {
		var l raft.Log
		if err := s.logs.GetLog(i, &l); err != nil {
			return fmt.Errorf("shard %d: read the time of entry %d: %w", s.id, i, err)
		}
		if l.Type == raft.LogCommand && string(l.Data) != checksumEntry {
			s.clock.observe(s.codec.Time(l.Data))
			return nil
		}
	}
	return nil
}
