package handshake

import (
	"container/list"
	"context"
	"sync"
	"time"
)

// lifoAfter is how long the oldest handshake may wait before the newest ones go first.
const lifoAfter = 500 * time.Millisecond

// A queue is a semaphore with adaptive LIFO order. In a long FIFO queue, every client would get its
// scheduler slot just before maxWait, and those on slow networks would time out after we had paid for them.
type queue struct {
	mu      sync.Mutex
	free    int
	waiters list.List // of *waiter, oldest first; empty if free > 0

	interval time.Duration // moving average of the time in which one waiter is served
	movedAt  time.Time     // when the last one was served, or the queue got its first waiter
}

// intervalSamples is roughly how many of the last waiters determine queue.interval.
const intervalSamples = 16

// expectedWait returns how long it will take to serve all waiters.
func (q *queue) expectedWait() time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()
	return time.Duration(q.waiters.Len()) * q.interval
}

type waiter struct {
	since    time.Time
	screened bool
	acquired chan struct{}
}

// acquire returns false if ctx ends first. Otherwise the caller must call release.
//
// A screened handshake was let in only because the queue was short enough for it. So once it is the oldest, newer ones do
// not overtake it. If they did, a lasting wave would fill the queue with handshakes that never get a scheduler slot.
func (q *queue) acquire(ctx context.Context, screened bool) bool {
	q.mu.Lock()
	if q.free > 0 {
		q.free--
		q.mu.Unlock()
		return true
	}
	w := &waiter{since: time.Now(), screened: screened, acquired: make(chan struct{})}
	if q.waiters.Len() == 0 {
		if w.since.Sub(q.movedAt) > maxWait { // the speed of an earlier wave says nothing about this one
			q.interval = 0
		}
		q.movedAt = w.since
	}
	element := q.waiters.PushBack(w)
	q.mu.Unlock()

	select {
	case <-w.acquired:
		return true
	case <-ctx.Done():
	}

	// release may have chosen this waiter just as ctx ended.
	q.mu.Lock()
	defer q.mu.Unlock()
	select {
	case <-w.acquired:
		return true
	default:
		q.waiters.Remove(element)
		return false
	}
}

// release lets the next waiter proceed. served says whether the handshake that leaves has had a scheduler slot.
func (q *queue) release(served bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	next := q.waiters.Front()
	if next == nil {
		q.free++
		return
	}

	// Those who give up leave quickly. If they counted, a queue that is too long would look fast, and stay too long.
	now := time.Now()
	if served {
		q.interval += (now.Sub(q.movedAt) - q.interval) / intervalSamples
		q.movedAt = now
	}

	if oldest := next.Value.(*waiter); !oldest.screened && now.Sub(oldest.since) > lifoAfter {
		next = q.waiters.Back()
	}
	close(q.waiters.Remove(next).(*waiter).acquired)
}
