package feed

import (
	"time"

	"github.com/barrage-im/barrage/core/room/msglog"
)

// A pace spaces the wake-ups of a busy room's cursors. A message to an edge costs the same whether it has one block or
// many, and in a busy room the edge waits for more anyway. tailCache.mu guards it.
type pace struct {
	due   time.Time   // when the room will have been quiet for long enough to allow a whole burst
	from  uint64      // the first seq that cursors do not see yet; 0: they see all
	bytes int         // of the blocks from there on
	timer *time.Timer // shows them; nil: nothing is held
}

// offerLocked wakes the cursors for a tail's newest block, now or after at most paceEvery.
func (tc *tailCache) offerLocked(t *tail, b *msglog.Block) {
	p := &t.pace
	if p.from == 0 && len(t.subs) < minPacedFeeds {
		t.wakeLocked()
		return
	}

	now := time.Now()
	wait := max(p.due.Sub(now), 0) - (paceBurst-1)*paceEvery
	p.bytes += len(b.Records)
	switch {
	case wait <= 0 || p.bytes >= maxBlock || tc.bytes > maxTailsBytes: // the tail must not drop what it holds back
		t.showLocked(now)
	case p.from == 0:
		var timer *time.Timer
		timer = time.AfterFunc(wait, func() {
			tc.mu.Lock()
			defer tc.mu.Unlock()
			if p.timer == timer {
				t.showLocked(time.Now())
			}
		})
		p.from = b.First
		p.timer = timer
	}
}

// showLocked lets the cursors see all blocks.
func (t *tail) showLocked(now time.Time) {
	p := &t.pace
	p.stop()
	p.due = now.Add(min(max(p.due.Sub(now), 0)+paceEvery, paceBurst*paceEvery))
	t.wakeLocked()
}

// stop ends the wait without waking the cursors.
func (p *pace) stop() {
	if p.timer != nil {
		p.timer.Stop()
	}
	p.from = 0
	p.bytes = 0
	p.timer = nil
}

// hides reports whether a message is held back.
func (p *pace) hides(seq uint64) bool { return p.from != 0 && seq >= p.from }
