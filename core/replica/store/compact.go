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

// Pebble stores its data in immutable files, called tables, which are arranged in levels. Deleted data stays on the
// disk until a compaction rewrites the tables that contain it. This file runs compactions, and estimates the space
// that they need.

// Size returns the bytes of all files.
func (s *Store) Size() uint64 { return s.db.Metrics().DiskSpaceUsage() }

// MemTableSize returns the bytes of the memtables, which bounds what Flush writes.
func (s *Store) MemTableSize() uint64 { return s.db.Metrics().MemTable.Size }

// DiskUsage estimates the bytes that a range has in files.
func (s *Store) DiskUsage(r Range) (uint64, error) { return s.db.EstimateDiskUsage(r.lo, r.hi) }

// Compact merges a range into the lowest level, which drops deleted records.
func (s *Store) Compact(ctx context.Context, r Range) error {
	return s.db.Compact(ctx, r.lo, r.hi, false /* parallelize */)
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

	var inputBytes uint64
	for _, tables := range levels {
		// The tables of the top level overlap each other, so repeat this until the range has stopped growing.
		for slices.ContainsFunc(tables, r.overlaps) {
			remaining := tables[:0]
			for _, table := range tables {
				if !r.overlaps(table) {
					remaining = append(remaining, table)
					continue
				}

				// Widen the range to cover the table.
				r.lo = slices.MinFunc([][]byte{table.Smallest.UserKey, r.lo}, bytes.Compare)
				r.hi = slices.MaxFunc([][]byte{table.Largest.UserKey, r.hi}, bytes.Compare)
				inputBytes += table.Size
			}
			tables = remaining
		}
	}
	return r, inputBytes, nil
}

// overlaps reports whether a table may have keys in r. As in a compaction, r.hi counts as part of the range.
func (r Range) overlaps(table pebble.SSTableInfo) bool {
	return bytes.Compare(table.Smallest.UserKey, r.hi) <= 0 && bytes.Compare(table.Largest.UserKey, r.lo) >= 0
}

// LiveDataFits reports whether a compaction of r would certainly keep less than budget bytes.
func (s *Store) LiveDataFits(r Range, budget uint64) bool {
	if s.db.Metrics().Snapshots.Count > 0 { // a reader keeps deleted data alive
		return false
	}

	// A compaction includes r.hi, but an iterator excludes its upper bound. Appending a zero byte gives the next key.
	keyAfterRange := append(slices.Clip(r.hi), 0)
	it, err := s.db.NewIter(&pebble.IterOptions{LowerBound: r.lo, UpperBound: keyAfterRange})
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
	// Begin with all table files. Each check stops watching those that are still in use or already gone.
	watchedFiles, err := filepath.Glob(filepath.Join(s.dir, "*.sst"))
	if err != nil {
		return nil, err
	}

	return func() (bool, error) {
		levels, err := s.db.SSTables()
		inUse := map[string]bool{}
		for _, table := range slices.Concat(levels...) {
			inUse[fmt.Sprintf("%s.sst", table.BackingSSTNum)] = true
		}

		watchedFiles = slices.DeleteFunc(watchedFiles, func(path string) bool {
			_, statErr := os.Stat(path)
			gone := statErr != nil
			return inUse[filepath.Base(path)] || gone
		})
		return len(watchedFiles) == 0, err
	}, nil
}
