package replica

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/hashicorp/raft"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/replica/raftlog"
	"github.com/barrage-im/barrage/core/replica/store"
)

// fsm is a thin adapter between Raft's apply goroutine and the state machine.
type fsm struct{ *Shard }

var (
	_ raft.FSM                = fsm{}
	_ raft.BatchingFSM        = fsm{}
	_ raft.ConfigurationStore = fsm{}
)

// StoreConfiguration is never called, because ApplyBatch receives the configurations. But Raft counts them as applied
// only if the method exists.
func (f fsm) StoreConfiguration(uint64, raft.Configuration) {}

func (f fsm) Apply(l *raft.Log) any { return f.ApplyBatch([]*raft.Log{l})[0] }

// failed is the response for an entry that could not be applied.
type failed struct{ err error }

// applied keeps the effects of one entry until the Applied callback is called.
type applied struct {
	index   uint64
	effects any
}

// ApplyBatch applies entries. Their writes are stored later: see unstored.
func (f fsm) ApplyBatch(logs []*raft.Log) []any {
	if len(logs) > 0 {
		// A former leader may learn of a commit while it still writes the entry. The state must not get ahead of the
		// log. If the write has failed, the entries are still committed, and this node stops.
		_ = f.logs.Await(logs[len(logs)-1].Index)
	}
	return f.applyBatch(logs)
}

func (s *Shard) applyBatch(logs []*raft.Log) []any {
	responses := make([]any, len(logs))
	start := time.Now()

	s.view.Lock()
	appliedEntries, err := s.applyLocked(logs, responses)
	splits := s.splits
	s.splits = nil
	s.measureMachine()
	s.view.Unlock()

	if err != nil {
		// Nothing of this batch was stored, so every entry of it has failed. The machine may be ahead of the store
		// now, so nothing is applied any more.
		for i := range responses {
			responses[i] = failed{err}
		}
		s.node.fatal(err)
		return responses
	}

	if err := s.logs.SetApplied(s.AppliedIndex()); err != nil {
		s.node.fatal(fmt.Errorf("shard %d: %w", s.id, err))
	}
	s.metrics.apply.Observe(time.Since(start).Seconds())

	// The callbacks run after view is released, so that they can read the new state.
	if report := s.node.cfg.Applied; report != nil {
		for _, result := range appliedEntries {
			report(s.id, result.index, result.effects)
		}
	}
	for _, child := range splits {
		s.afterSplit(child)
	}
	return responses
}

// An applyError stops a replica at an entry. The other replicas will probably stop there too.
type applyError struct {
	shard uint32
	index uint64
	err   error
}

func (e *applyError) Error() string {
	return fmt.Sprintf("shard %d cannot apply entry %d: %v; keep the data directory, and if the entry is of a newer version, upgrade this node", e.shard, e.index, e.err)
}

func (e *applyError) Unwrap() error { return e.err }

// applyLocked applies entries, and puts the effects of logs[i] into responses[i]. view is held to write.
func (s *Shard) applyLocked(logs []*raft.Log, responses []any) (appliedEntries []applied, err error) {
	if s.broken != nil {
		return nil, s.broken
	}
	defer func() {
		if err != nil {
			// The writes may end within an entry.
			s.broken = err
			s.unstored.err = err
		}
	}()

	before := s.position
	pos := before
	var timeTerm uint64 // of the last entry that has a time
	for i, entry := range logs {
		if entry.Index <= pos.Index {
			s.metrics.skipped.Inc()
			continue // already in the state: replayed after a restart, or newer than the snapshot's mark
		}
		if err := raftlog.Verify(entry); err != nil {
			return nil, fmt.Errorf("shard %d: %w", s.id, err)
		}

		pos.Index, pos.Term = entry.Index, entry.Term
		switch {
		case entry.Type != raft.LogCommand: // Raft's own entries only advance the position
		case string(entry.Data) == checksumEntry:
			if err := s.calculateChecksum(pos); err != nil {
				return nil, err
			}
		default:
			lastSplit := s.lastSplit()
			effects, err := s.apply(entry.Index, entry.Data)
			if err != nil {
				return nil, &applyError{s.id, entry.Index, err}
			}
			if err := s.splitIfDecided(lastSplit, &pos); err != nil {
				return nil, err
			}

			timeTerm = entry.Term
			responses[i] = effects
			appliedEntries = append(appliedEntries, applied{entry.Index, effects})

			// The next entry may read from the store what this one has written.
			if m, ok := s.machine.(machine.Deferring); ok && m.Urgent() {
				if err := s.storeUpTo(pos); err != nil {
					return nil, err
				}
			}
		}
	}

	if pos == before {
		return nil, nil
	}
	s.unstored.hasEntries = true
	s.setPosition(pos)
	s.noteTime(timeTerm)
	return appliedEntries, s.storeIfFull()
}

// Snapshot is cheap because Persist only has to make the store durable.
func (f fsm) Snapshot() (raft.FSMSnapshot, error) {
	return ownSnapshot(f), f.stopped()
}

// stopped returns the reason why this shard applies no more entries, or nil.
func (s *Shard) stopped() error {
	s.view.RLock()
	defer s.view.RUnlock()
	return s.broken
}

// ownSnapshot is a snapshot that this node takes of itself. It has no data, because the store already has the state. It only
// sets the snapshot mark: the index up to which Raft may truncate the log.
type ownSnapshot struct{ *Shard }

// Persist makes the store durable, before Raft truncates the log up to the snapshot's mark.
func (o ownSnapshot) Persist(raftSink raft.SnapshotSink) error {
	ownSink, ok := raftSink.(*sink)
	if !ok {
		return fmt.Errorf("foreign sink %T", raftSink)
	}
	if err := o.storeApplied(); err != nil {
		return err
	}
	if err := o.node.store.AllowTruncation(o.id, ownSink.meta.Index); err != nil {
		err = fmt.Errorf("shard %d: sync state: %w", o.id, err)
		o.node.fatal(err)
		return err
	}
	ownSink.own = true
	if err := ownSink.Close(); err != nil {
		o.node.fatal(err)
		return err
	}
	return nil
}

func (ownSnapshot) Release() {}

// Restore replaces the state with a snapshot from a peer. It loads the snapshot next to the current state, switches
// with one synced write, and then removes the old state. A crash at any step leaves one of the two complete; the rest
// is removed at the next start.
func (f fsm) Restore(src io.ReadCloser) error {
	defer src.Close()

	err := f.setRestoring(true)
	if err == nil {
		err = f.restore(src)
	}
	err = errors.Join(err, f.setRestoring(false))
	if err != nil {
		f.snaps.abandon()
		f.log.Error("could not install a snapshot", "shard", f.id, "error", err)
		if machine.IsNewer(err) { // the leader would send it again forever
			f.node.fatal(fmt.Errorf("shard %d: %w", f.id, err))
		}
		return err
	}

	if report := f.node.cfg.Restored; report != nil {
		report(f.id)
	}
	return nil
}

// restore does the work of Restore. A generation is one copy of the shard's keys in the store, and the snapshot is loaded
// into the next one. Purge deletes all generations except the given one. The calls of hooks.at let tests fail each step.
func (s *Shard) restore(src io.Reader) error {
	header, err := store.ReadStreamHeader(src)
	if err != nil {
		return err
	}
	if header.Shard != s.id {
		return fmt.Errorf("the snapshot is of shard %d, not %d: %w", header.Shard, s.id, ErrCorrupt)
	}

	if err := s.storeApplied(); err != nil {
		return err
	}
	old := s.position
	if old.Index >= header.Applied {
		// The process has crashed after it switched the state and before it marked it. So Raft installs a snapshot
		// that the state already contains.
		if err := s.stopped(); err != nil {
			return err
		}
		if err := s.node.store.AllowTruncation(s.id, old.Index); err != nil {
			return err
		}
		return s.snaps.installed()
	}

	next := store.Position{Generation: old.Generation + 1, Index: header.Applied, Term: header.Term, Restored: header.Applied}

	// A failed restore may have left KVs there.
	if err := s.node.store.DeleteRange(s.space(next.Generation).Range()); err != nil {
		return err
	}
	if err := s.loadGeneration(src, next.Generation); err != nil {
		return errors.Join(err, s.node.store.Purge(s.id, old.Generation))
	}

	if err := s.verify(s.node.store.Reader(s.space(next.Generation))); err != nil {
		return errors.Join(fmt.Errorf("verify snapshot: %w", err), s.node.store.Purge(s.id, old.Generation))
	}
	if err := s.node.cfg.hooks.at("loaded"); err != nil {
		return err
	}

	s.view.Lock()
	defer s.view.Unlock()
	if s.broken != nil {
		return s.broken
	}

	// If the machine cannot load the new generation, it returns to the old one.
	if err := s.machine.Load(s.node.store.Reader(s.space(next.Generation))); err != nil {
		err = fmt.Errorf("load snapshot: %w", err)
		if rollbackErr := s.machine.Load(s.node.store.Reader(s.space(old.Generation))); rollbackErr != nil {
			s.broken = errors.Join(err, rollbackErr)
			s.node.fatal(s.broken)
		}
		return err
	}

	if err := s.switchTo(next); err != nil {
		s.broken = err
		s.node.fatal(fmt.Errorf("shard %d: install snapshot: %w", s.id, err))
		return err
	}
	s.measureMachine()
	return nil
}

// switchTo makes next the current state. The machine has already loaded it.
func (s *Shard) switchTo(next store.Position) error {
	if err := s.node.store.SwitchTo(s.id, next); err != nil {
		return err
	}
	s.setPosition(next)
	s.noteTime(next.Term)
	if err := s.node.cfg.hooks.at("switched"); err != nil {
		return err
	}

	if err := s.snaps.installed(); err != nil {
		return err
	}
	if err := s.node.cfg.hooks.at("marked"); err != nil {
		return err
	}

	return s.node.store.Purge(s.id, next.Generation)
}

// loadGeneration writes the KVs of a snapshot stream to a generation, in batches of about maxBatchBytes.
func (s *Shard) loadGeneration(src io.Reader, generation uint32) error {
	b := s.node.store.NewBatch()
	w := b.Writer(s.space(generation))
	defer func() { _ = b.Close() }() // an abandoned batch has no resources to release

	err := store.ReadStream(src, func(key, value []byte) error {
		w.Set(key, value)
		if b.Err() != nil || b.Len() < maxBatchBytes {
			return b.Err()
		}

		if !s.node.disk.admitsCopy(s) {
			return fmt.Errorf("load snapshot: %w", ErrDiskFull)
		}
		if err := b.Commit(); err != nil {
			return err
		}
		return s.node.cfg.hooks.at("chunk")
	})
	if err != nil {
		return err
	}
	return b.Commit()
}
