package replica

import (
	"context"
	"time"

	"github.com/barrage-im/barrage/core/replica/store"
)

const (
	// reclaimEvery is the minimum interval between two attempts to free space on a nearly full disk.
	reclaimEvery = 10 * time.Second
	// reclaimCooldown stretches that interval to a multiple of the time that the last attempt took.
	reclaimCooldown = 10
)

// reclaimWhenFull is the goroutine that frees the space of expired data while the disk is nearly full. Normally new writes
// cause the logs to be truncated and the store's tables to be merged, but a nearly full node writes almost nothing.
func (n *Node) reclaimWhenFull(ctx context.Context) {
	for interval := reclaimEvery; ; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(interval):
		}

		began := time.Now()
		if n.disk.refusing() && !n.disk.stopped.Load() {
			if err := n.reclaim(ctx); err != nil && ctx.Err() == nil {
				n.log.Warn("could not free disk space; retrying", "error", err)
			}
		}
		interval = max(reclaimEvery, reclaimCooldown*time.Since(began))
	}
}

// reclaim truncates the log of each shard, and then removes deleted records from the store's files.
func (n *Node) reclaim(ctx context.Context) error {
	if !n.disk.fitsFlush() {
		return ErrDiskFull
	}

	for _, s := range n.Shards() {
		if s.AppliedIndex() == 0 {
			continue
		}
		if err := s.Snapshot(ctx); err != nil {
			continue // it fails during a change of members
		}

		// Raft would keep its trailing entries, which can be most of a small disk.
		if end := s.snaps.index(); !s.followerNeeds(end) {
			if err := s.logs.DeleteUpTo(end - 1); err != nil && s.ctx.Err() == nil {
				return err
			}
		}
	}

	return n.scrub(ctx)
}

// fitsFlush reports whether the store's memory tables can be written.
func (d *diskMonitor) fitsFlush() bool {
	return d.fits(store.All(), d.node.store.MemTableSize())
}

// fitsCompaction reports whether the disk has space to compact a range.
func (d *diskMonitor) fitsCompaction(r store.Range) bool {
	if !d.refusing() && d.missingBytes(d.node.store.Size()) == 0 {
		return true
	}
	r, inputs, err := d.node.store.CompactionInputs(r)
	return err == nil && d.fits(r, inputs)
}

// fits reports whether a range can be rewritten without reaching the floor, at which the node stops voting. It is
// enough that either the input files or the live data fit, because the output is no larger than either.
func (d *diskMonitor) fits(r store.Range, inputs uint64) bool {
	free, total, err := d.statfs()
	budget := free - min(free, d.node.cfg.Disk.floor(total))
	return err != nil || inputs < budget || d.node.store.LiveDataFits(r, budget)
}
