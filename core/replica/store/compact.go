package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/cockroachdb/pebble/v2"
)

// Size returns the bytes of all files.
func (s *Store) Size() uint64 { return s.db.Metrics().DiskSpaceUsage() }

// MemTableSize returns the bytes of the memtables, which bounds what Flush writes.
func (s *Store) MemTableSize() uint64 { return s.db.Metrics().MemTable.Size }

// DiskUsage estimates the bytes that a range has in files.
func (s *Store) DiskUsage(r Range) (uint64, error) { return s.db.EstimateDiskUsage(r.lo, r.hi) }

// Compact merges a range into the lowest level, which drops deleted records.
func (s *Store) Compact(ctx context.Context, r Range) error {
	return s.db.Compact(ctx, r.lo, r.hi, false)
}

// CompactionSteps divides a range into one part for each file of the lowest level.
func (s *Store) CompactionSteps(r Range) (steps []Range, _ error) {
	levels, err := s.db.SSTables()
	if err != nil {
		return nil, err
	}

	from := r.lo
	for _, file := range levels[len(levels)-1] {
		if key := file.Smallest.UserKey; bytes.Compare(r.lo, key) < 0 && bytes.Compare(key, r.hi) < 0 {
			steps = append(steps, Range{from, key})
			from = key
		}
	}
	return append(steps, Range{from, r.hi}), nil
}

// CompactionInputs returns the range and the bytes of the tables that Compact would rewrite: those that overlap r, and
// those that overlap these.
func (s *Store) CompactionInputs(r Range) (Range, uint64, error) {
	levels, err := s.db.SSTables()
	if err != nil {
		return r, 0, err
	}

	var inputs uint64
	for _, tables := range levels {
		// The tables of the top level overlap each other, so repeat this until the range has stopped growing.
		for before := -1; len(tables) != before; {
			before = len(tables)
			tables = slices.DeleteFunc(tables, func(t pebble.SSTableInfo) bool {
				lo, hi := t.Smallest.UserKey, t.Largest.UserKey
				if bytes.Compare(lo, r.hi) > 0 || bytes.Compare(hi, r.lo) < 0 {
					return false
				}

				r.lo = slices.MinFunc([][]byte{lo, r.lo}, bytes.Compare)
				r.hi = slices.MaxFunc([][]byte{hi, r.hi}, bytes.Compare)
				inputs += t.Size
				return true
			})
		}
	}
	return r, inputs, nil
}

// LiveDataFits reports whether a compaction of r would certainly keep less than budget bytes.
func (s *Store) LiveDataFits(r Range, budget uint64) bool {
	if s.db.Metrics().Snapshots.Count > 0 { // a reader keeps deleted data alive
		return false
	}

	it, err := s.db.NewIter(&pebble.IterOptions{LowerBound: r.lo, UpperBound: append(slices.Clip(r.hi), 0)})
	if err != nil {
		return false
	}

	var live uint64
	for ok := it.First(); ok && live < budget; ok = it.Next() {
		live += uint64(len(it.Key()) + len(it.Value()))
	}
	return it.Close() == nil && live < budget
}

// WatchSnapshots returns a function that reports whether all snapshots from before this call are closed.
func (s *Store) WatchSnapshots() (closed func() bool, _ error) {
	// Deleting a key that does not exist reveals the current sequence number.
	b := s.db.NewBatch()
	if err := errors.Join(b.Delete(metaKey(MaxShard, 0), nil), b.Commit(pebble.NoSync)); err != nil {
		return nil, err
	}
	currentSeq := b.SeqNum()
	return func() bool {
		open := s.db.Metrics().Snapshots
		return open.Count == 0 || open.EarliestSeqNum > currentSeq
	}, nil
}

// WatchObsoleteTables returns a function that reports whether the tables that compactions have replaced so far are
// deleted. That happens in the background, and only when nobody reads them.
func (s *Store) WatchObsoleteTables() (deleted func() (bool, error), _ error) {
	replaced, err := filepath.Glob(filepath.Join(s.dir, "*.sst"))
	if err != nil {
		return nil, err
	}

	return func() (bool, error) {
		levels, err := s.db.SSTables()
		live := map[string]bool{}
		for _, table := range slices.Concat(levels...) {
			live[fmt.Sprintf("%s.sst", table.BackingSSTNum)] = true
		}

		replaced = slices.DeleteFunc(replaced, func(path string) bool {
			_, statErr := os.Stat(path)
			return live[filepath.Base(path)] || statErr != nil
		})
		return len(replaced) == 0, err
	}, nil
}
