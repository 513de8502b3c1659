package replica

import (
	"context"
	"time"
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
