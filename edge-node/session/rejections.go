package session

import (
	"slices"
	"time"

	"github.com/barrage-im/barrage/protocol"
)

const (
	// rejectionWindow is how long a rejection may wait for others. One write costs more CPU than ten rejections.
	rejectionWindow = time.Millisecond
	// rejectionBytes is how many bytes of rejections are written together: one TLS record.
	rejectionBytes = 16 << 10
)

// rejections batches the replies to consecutive rejected publishes into one write.
type rejections struct {
	last     int64 // steady.Nano: when the last rejected publish arrived; owned by OnFrame
	deferred bool  // a timer will flush them; guarded by Session.mu
}

// reject replies to a publish that this edge has refused. The argument now is its arrival time. An isolated rejection
// is written at once, and those that follow within rejectionWindow are batched.
func (p *publisher) reject(id uint64, err *protocol.Error, now int64) {
	p.sender.CountRefusal(err)

	r := &p.rejections
	single := time.Duration(now-r.last) > rejectionWindow
	r.last = now

	p.mu.Lock()
	defer p.mu.Unlock()
	if p.phase >= closing {
		return
	}

	// In a long run of rejections, grow the buffer to its full size at once.
	if len(p.out) >= rejectionBytes/16 {
		p.out = slices.Grow(p.out, max(rejectionBytes-len(p.out), 0))
	}
	p.out = protocol.AppendError(p.out, p.format.Encoding(), id, err)

	nearlyFull := len(p.out) >= min(rejectionBytes*15/16, p.srv.cfg.Outbox)
	switch {
	case single || nearlyFull:
		p.flush()
	case !r.deferred:
		r.deferred = true
		time.AfterFunc(rejectionWindow, p.flushRejections)
	}
}

func (p *publisher) flushRejections() {
	defer p.recoverPanic()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.rejections.deferred = false
	if p.phase == connected {
		p.flush()
	}
}
