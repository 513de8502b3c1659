package feed

import (
	"time"

	"github.com/barrage-im/barrage/core/room/msglog"
)

// A pace limits how often the cursors of a busy room are woken, by delaying new blocks for a moment. A frame to an
// edge costs the same whether it has one block or many, and in a busy room the edge waits for more anyway. tailCache.mu
// guards it.
type pace struct {
	burstReadyAt time.Time   // when the room will have been quiet for long enough to allow a whole burst
	delayedFrom  uint64      // the first seq that cursors do not see yet; 0: they see all
	delayedBytes int         // the size of the blocks that are delayed
	timer        *time.Timer // releases those blocks; nil if there are none
}

// offerLocked wakes the cursors for a tail's newest block, now or after at most paceEvery.
func (tc *tailCache) offerLocked(t *tail, b *msglog.Block) {
	p := &t.pace
	if p.delayedFrom == 0 && len(t.cursors) < minPacedFeeds {
		t.wakeLocked()
		return
	}

	now := time.Now()
	// Each wake-up moves burstReadyAt ahead by paceEvery. Waiting begins once a whole burst is used up.
	wait := max(p.burstReadyAt.Sub(now), 0) - (paceBurst-1)*paceEvery
	p.delayedBytes += len(b.Records)
	switch {
	// Release early if much is delayed, because the tail must not drop blocks that no cursor has seen.
	case wait <= 0 || p.delayedBytes >= maxBlock || tc.bytes > maxTailsBytes:
		t.showLocked(now)
	case p.delayedFrom == 0:
		// This is the first block to be delayed. Later ones wait for the same timer.
		var timer *time.Timer
		timer = time.AfterFunc(wait, func() {
			tc.mu.Lock()
			defer tc.mu.Unlock()
			// The blocks may have been released early while this function waited for the lock.
			if p.timer == timer {
				t.showLocked(time.Now())
			}
		})
		p.delayedFrom = b.First
		p.timer = timer
	}
}

// showLocked lets the cursors see all blocks.
func (t *tail) showLocked(now time.Time) {
	p := &t.pace
	p.stop()
	p.burstReadyAt = now.Add(min(max(p.burstReadyAt.Sub(now), 0)+paceEvery, paceBurst*paceEvery))
	t.wakeLocked()
}

// stop ends the wait without waking the cursors.
func (p *pace) stop() {
	if p.timer != nil {
		p.timer.Stop()
	}
	p.delayedFrom = 0
	p.delayedBytes = 0
	p.timer = nil
}

// hides reports whether a message is delayed.
func (p *pace) hides(seq uint64) bool { return p.delayedFrom != 0 && seq >= p.delayedFrom }
