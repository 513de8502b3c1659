package replica

import "time"

// SubmitDelayed is Submit for a batch that is in no hurry, such as the renewal of a lease. It causes no entry of its
// own: it goes into the next entry that has other batches, and after wait at the latest. All deadlines are aligned
// to multiples of wait, so any number of such batches causes at most one entry in that time.
func (s *Shard) SubmitDelayed(wait time.Duration, bytes []byte, done Done) {
	if err := s.proposer.submit(commandBatch{bytes: bytes, done: done, wait: wait}); err != nil {
		s.refuse(err, done)
	}
}

// waiting counts the queued batches from SubmitDelayed whose wait has not ended. proposer.mu guards it.
type waiting struct {
	batches int
	until   time.Time // the earliest end of a wait
	timer   *time.Timer
}

// urgent reports whether a queued batch needs an entry.
func (p *proposer) urgent() bool { return len(p.queue) > p.delayed.batches }

// delay notes that a batch may wait. mu is held.
func (p *proposer) delay(wait time.Duration) {
	now := time.Now()
	until := now.Add(wait - now.Sub(p.createdAt)%wait)

	w := &p.delayed
	w.batches++
	if w.batches > 1 && !until.Before(w.until) {
		// The timer already fires early enough.
		return
	}

	w.stop()
	w.until = until
	w.timer = time.AfterFunc(until.Sub(now), func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		w.batches = 0
		p.wakeIfReady()
	})
}

// end ends all waits.
func (w *waiting) end() {
	w.stop()
	w.batches = 0
}

func (w *waiting) stop() {
	if w.timer != nil {
		w.timer.Stop()
		w.timer = nil
	}
}
