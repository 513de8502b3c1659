package replica

import (
	"context"
	"time"

	"github.com/barrage-im/barrage/core/replica/store"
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

// scrub merges all of the store into its lowest level.
func (n *Node) scrub(ctx context.Context) error {
	for _, s := range n.Shards() {
		if err := s.storeApplied(); err != nil {
			return err
		}
	}
	return n.compact(ctx, store.All())
}

// compact merges a range into the lowest level. It takes the range of one file of that level at a time, so that it needs
// little free space and can stop soon. It skips the parts that do not fit, and then returns ErrDiskFull.
func (n *Node) compact(ctx context.Context, r store.Range) (skipped error) {
	if !n.disk.fitsFlush() {
		return ErrDiskFull
	}
	if err := n.runUntilFatal(n.store.Flush); err != nil {
		return err
	}

	steps, err := n.store.CompactionSteps(r)
	if err != nil {
		return err
	}
	for _, step := range steps {
		if !n.disk.fitsCompaction(step) {
			skipped = ErrDiskFull
		} else if err := n.store.Compact(ctx, step); err != nil {
			return err
		}
	}
	return skipped
}
