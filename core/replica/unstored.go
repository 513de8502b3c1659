package replica

import (
	"fmt"
	"sync"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/replica/store"
)

// unstored buffers the writes of entries that are applied but not in the store yet. They go there in one batch with the
// position: when there are enough of them, before anybody reads the store, and before it is made durable. A crash
// loses them, as it loses the store's memory table, and Raft applies the entries again.
//
// Use it while view is held to write, or while view is held to read and mu is held.
type unstored struct {
	mu         sync.Mutex
	batch      *store.Batch
	writer     machine.Batch // adds to batch, in the current generation
	hasEntries bool          // whether an entry was applied since the last commit
	err        error         // why the store stays behind the machine

	// These two need only mu.
	copy      *splitCopy // nil: no split is prepared
	restoring bool       // whether a snapshot is being installed
}

// apply applies an entry to the machine, and keeps its writes. view is held to write.
func (s *Shard) apply(index uint64, payload []byte) (any, error) {
	if m, ok := s.machine.(machine.Deferring); ok {
		return m.ApplyDeferred(index, payload, s.unstoredWrites())
	}
	return s.machine.Apply(index, payload, s.unstoredWrites())
}

func (s *Shard) unstoredWrites() machine.Batch {
	u := &s.unstored
	if u.batch == nil {
		u.batch = s.node.store.NewLargeBatch(2 * s.maxUnstored())
	}
	if u.writer == nil {
		u.writer = u.batch.Writer(s.space(s.position.Generation))
	}
	return u.writer
}

// maxUnstored returns this shard's part of unstoredBytes. The control shard writes too little to count.
func (s *Shard) maxUnstored() int { return unstoredBytes / s.node.roomShards() }

// storeIfFull stores the writes if there are enough of them. view is held to write.
func (s *Shard) storeIfFull() error {
	size := 0
	if b := s.unstored.batch; b != nil {
		size = b.Len()
	}
	if m, ok := s.machine.(machine.Deferring); ok {
		size += m.DeferredBytes()
	}

	if size < s.maxUnstored() {
		return nil
	}
	return s.storeLocked()
}

// storeUpTo stores the writes in the middle of a batch of entries. view is held to write.
func (s *Shard) storeUpTo(at store.Position) error {
	s.unstored.hasEntries = true
	s.setPosition(at)
	return s.storeLocked()
}

// storeApplied brings the store up to the last applied entry.
func (s *Shard) storeApplied() error {
	s.view.RLock()
	defer s.view.RUnlock()
	return s.storeLocked()
}

// storeLocked is storeApplied for callers that hold view, to read or to write.
func (s *Shard) storeLocked() error {
	u := &s.unstored
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.err != nil || !u.hasEntries {
		return u.err
	}

	w := s.unstoredWrites()
	if m, ok := s.machine.(machine.Deferring); ok {
		m.WriteDeferred(w)
	}
	u.batch.SetPosition(s.id, s.position)

	if u.batch.Err() == nil && u.copy != nil {
		// This must precede the commit, which may take away the content of a large batch.
		if err := u.copy.repeat(u.batch); err != nil {
			s.log.Warn("could not keep the copy for a split up to date", "shard", s.id, "error", err)
			u.batch.SetErr(s.dropCopy())
		}
	}

	if err := u.batch.Commit(); err != nil {
		u.err = fmt.Errorf("shard %d: write state: %w", s.id, err)
		s.node.fatal(u.err)
		return u.err
	}

	// The next entry may belong to another generation.
	u.writer = nil
	u.hasEntries = false
	return nil
}

// viewReader reads a shard's state while view is held. Most views read only the machine, so the store is brought up
// to date at the first read.
type viewReader struct{ s *Shard }

func (v viewReader) open() machine.Reader {
	if err := v.s.storeLocked(); err != nil {
		return failedReader{err}
	}
	return v.s.node.store.Reader(v.s.space(v.s.position.Generation))
}

func (v viewReader) Get(key []byte) ([]byte, bool, error) { return v.open().Get(key) }

func (v viewReader) Scan(lo, hi []byte, reverse bool, visit func(key, value []byte) bool) error {
	return v.open().Scan(lo, hi, reverse, visit)
}

// failedReader replaces a store that can no longer be updated. It returns errors, because old values would look like
// lost data.
type failedReader struct{ err error }

func (f failedReader) Get([]byte) ([]byte, bool, error)                         { return nil, false, f.err }
func (f failedReader) Scan(_, _ []byte, _ bool, _ func(_, _ []byte) bool) error { return f.err }
func (failedReader) Close() error                                               { return nil }
