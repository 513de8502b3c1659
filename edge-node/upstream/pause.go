package upstream

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops/steady"
)

const (
	// minProcessPause is the shortest gap between two signs of life that counts as a pause of
	// the process. runTimers gives one every timerEvery.
	minProcessPause = time.Second
	// backlogTime is how long the edge may need after a pause to read what has waited in
	// its sockets.
	backlogTime = 2 * time.Second
	// maxProcessPauses bounds the pauses whose backlog is still being read.
	maxProcessPauses = 16
)

// A processPause is one pause of the process, in steady.Nano. A command that is read between
// from and until may have arrived at from.
type processPause struct{ from, until int64 }

// processPauses notices that the process was paused, for example by a signal or by swapping.
// A command's timeout starts when the edge reads it. After a pause that is too late: the
// client may have given up long ago, and sent its next messages through another edge.
type processPauses struct {
	lastAlive atomic.Int64 // when the process was last seen running; 0: never
	until     atomic.Int64 // of the newest pause

	mu     sync.Mutex     // guards the field below, and changes of the fields above
	recent []processPause // oldest first
}

// recordAlive records a sign of life. It returns the length of the pause that this has ended,
// or 0.
func (s *processPauses) recordAlive(at time.Time) time.Duration {
	now := steady.Nano(at)
	s.mu.Lock()
	defer s.mu.Unlock()

	previousAlive := s.lastAlive.Load()
	// lastAlive is stored last. Client.deadline reads it without the lock, and must then find the pause recorded.
	defer s.lastAlive.Store(max(previousAlive, now))

	gap := now - previousAlive
	if previousAlive == 0 || gap < int64(minProcessPause) {
		return 0
	}

	// Keep the earlier pauses whose backlog was still being read. Nothing was read during this pause, so extend them by it.
	kept := s.recent[:0]
	for _, p := range s.recent {
		if p.until > previousAlive {
			kept = append(kept, processPause{p.from, p.until + gap})
		}
	}

	// If the list is full, the new pause is merged with the previous one.
	next := processPause{previousAlive, now + int64(backlogTime)}
	if last := len(kept) - 1; last+1 == maxProcessPauses {
		next.from = kept[last].from
		kept = kept[:last]
	}

	s.recent = append(kept, next)
	s.until.Store(next.until)
	return time.Duration(gap)
}

// waited returns how long a command that was read at readAt may have waited in its socket because of a pause.
func (s *processPauses) waited(readAt time.Time) time.Duration {
	at := steady.Nano(readAt)
	if at >= s.until.Load() {
		return 0
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.recent {
		if at-p.from >= int64(minProcessPause) && at < p.until {
			return time.Duration(at - p.from)
		}
	}
	return 0
}

// recordAlive records a sign of life, and logs the end of a pause.
func (c *Client) recordAlive(now time.Time) {
	if gap := c.processPauses.recordAlive(now); gap > 0 {
		c.log.Warn("this process was paused; commands that may have waited for too long are refused", "for", gap.Round(time.Millisecond))
	}
}

// deadline moves a command's deadline earlier by the time that it may have waited unread during a pause. readAt is
// when the edge read the command; the zero time means now.
//
// If less than half of the timeout is left, the command is refused with a temporary error. It may in fact have just
// arrived, and if core refused it as expired, the client would not retry.
func (c *Client) deadline(readAt, deadline time.Time) (time.Time, *protocol.Error) {
	if deadline.IsZero() {
		return deadline, nil
	}
	if readAt.IsZero() {
		readAt = time.Now()
	}

	if steady.Nano(readAt)-c.processPauses.lastAlive.Load() >= int64(minProcessPause) {
		c.recordAlive(readAt) // this goroutine has woken before runTimers
	}

	waited := c.processPauses.waited(readAt)
	if waited > 0 && waited > deadline.Sub(readAt)/2 {
		return deadline, &protocol.Error{Code: protocol.Unavailable, Message: "this edge was paused, so the command may be too old; send it again", RetryAfter: 1000}
	}
	return deadline.Add(-waited), nil
}
