package replica

import (
	"bytes"
	"context"
	"time"
)

// scrubDaily is the goroutine that removes deleted records from the store's files. Pebble does that only when it
// merges files, which it may never do if little is written. Operators must be able to say by which date
// deleted data is gone from the disk.
func (n *Node) scrubDaily(ctx context.Context) {
	for wait := scrubFirst; ; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(wait):
		}
		wait = scrubEvery
		if err := n.scrub(ctx); err != nil && ctx.Err() == nil {
			n.log.Warn("could not remove deleted records from the disk; retrying later", "error", err)
			wait = scrubFirst
		}
	}
}

var wholeStore = keyRange{[]byte{0}, metaKey(maxShard, 0)}

// scrub merges all of the store into its lowest level.
func (n *Node) scrub(ctx context.Context) error {
	for _, s := range n.Shards() {
		if err := s.storeApplied(); err != nil {
			return err
		}
	}
	return n.compact(ctx, wholeStore)
}

// compact merges a range into the lowest level. It takes the range of one file of that level at a time, so that it needs
// little free space and can stop soon. It skips the parts that do not fit, and then returns ErrDiskFull.
func (n *Node) compact(ctx context.Context, r keyRange) (skipped error) {
	if !n.disk.fitsFlush() {
		return ErrDiskFull
	}
	if err := n.watched(n.store.db.Flush); err != nil {
		return err
	}
	levels, err := n.store.db.SSTables()
	if err != nil {
		return err
	}
	var ends [][]byte
	for _, file := range levels[len(levels)-1] {
		if key := file.Smallest.UserKey; bytes.Compare(r.lo, key) < 0 && bytes.Compare(key, r.hi) < 0 {
			ends = append(ends, key)
		}
	}
	from := r.lo
	for _, to := range append(ends, r.hi) {
		if !n.disk.fitsCompaction(keyRange{from, to}) {
			skipped = ErrDiskFull
		} else if err := n.store.db.Compact(ctx, from, to, false); err != nil {
			return err
		}
		from = to
	}
	return skipped
}
