package replica

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

const (
	// reclaimEvery is the least pause between two attempts to free space on a nearly full disk.
	reclaimEvery = 10 * time.Second
	// reclaimPause stretches that pause to a multiple of the time that the last attempt took.
	reclaimPause = 10
)

// reclaimWhenFull is the goroutine that frees what has expired while the disk is nearly full. Logs are truncated and
// tables are merged as a result of writes, and there are hardly any then.
func (n *Node) reclaimWhenFull(ctx context.Context) {
	for pause := reclaimEvery; ; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
		began := time.Now()
		if n.disk.refusing() && !n.disk.stopped.Load() {
			if err := n.reclaim(ctx); err != nil && ctx.Err() == nil {
				n.log.Warn("could not free disk space; retrying", "error", err)
			}
		}
		pause = max(reclaimEvery, reclaimPause*time.Since(began))
	}
}

func (n *Node) reclaim(ctx context.Context) error {
	if !n.disk.fitsFlush() {
		return ErrDiskFull
	}
	for _, s := range n.Shards() {
		// Raft would keep its trailing entries, which can be most of a small disk.
		if s.AppliedIndex() == 0 || s.Snapshot(ctx) != nil { // it fails during a change of members
			continue
		}
		if end := s.snaps.index(); !s.followerNeeds(end) {
			if err := s.logs.deleteUpTo(end - 1); err != nil && s.ctx.Err() == nil {
				return err
			}
		}
	}
	return n.scrub(ctx)
}

// fitsFlush reports whether the store's memory tables can be written.
func (d *diskGuard) fitsFlush() bool {
	return d.fits(wholeStore, d.node.store.db.Metrics().MemTable.Size)
}

// fitsCompaction reports whether a range can be compacted. That rewrites the tables that overlap it, and those that
// overlap these.
func (d *diskGuard) fitsCompaction(r keyRange) bool {
	if !d.refusing() && d.lacks(d.node.store.db.Metrics().DiskSpaceUsage()) == 0 {
		return true
	}
	levels, err := d.node.store.db.SSTables()
	if err != nil {
		return false
	}
	var inputs uint64
	for _, tables := range levels {
		for before := -1; len(tables) != before; { // the tables of the top level overlap each other
			before = len(tables)
			tables = slices.DeleteFunc(tables, func(t pebble.SSTableInfo) bool {
				lo, hi := t.Smallest.UserKey, t.Largest.UserKey
				if bytes.Compare(lo, r.hi) > 0 || bytes.Compare(hi, r.lo) < 0 {
					return false
				}
				r = keyRange{slices.MinFunc([][]byte{lo, r.lo}, bytes.Compare), slices.MaxFunc([][]byte{hi, r.hi}, bytes.Compare)}
				inputs += t.Size
				return true
			})
		}
	}
	return d.fits(r, inputs)
}

// fits reports whether a range can be rewritten above the floor. The output is no larger than the inputs, nor than the
// live data, which decides after most has expired.
func (d *diskGuard) fits(r keyRange, inputs uint64) bool {
	free, total, err := d.statfs()
	db, budget := d.node.store.db, free-min(free, d.node.cfg.Disk.floor(total))
	if err != nil || inputs < budget {
		return true
	}
	if db.Metrics().Snapshots.Count > 0 { // a reader keeps deleted data alive
		return false
	}
	it, err := db.NewIter(&pebble.IterOptions{LowerBound: r.lo, UpperBound: append(slices.Clip(r.hi), 0)})
	if err != nil {
		return false
	}
	var live uint64
	for ok := it.First(); ok && live < budget; ok = it.Next() {
		live += uint64(len(it.Key()) + len(it.Value()))
	}
	return it.Close() == nil && live < budget
}
