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
// turn just before maxWait, and those on slow networks would time out after we had paid for them.
type queue struct {
	mu      sync.Mutex
	free    int
	waiters list.List // of *waiter, oldest first; empty if free > 0
}

type waiter struct {
	since    time.Time
	acquired chan struct{}
}

// acquire returns false if ctx ends first. Otherwise the caller must call release.
func (q *queue) acquire(ctx context.Context) bool {
	q.mu.Lock()
	if q.free > 0 {
		q.free--
		q.mu.Unlock()
		return true
	}
	w := &waiter{time.Now(), make(chan struct{})}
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

func (q *queue) release() {
	q.mu.Lock()
	defer q.mu.Unlock()
	next := q.waiters.Front()
	if next == nil {
		q.free++
		return
	}

	if time.Since(next.Value.(*waiter).since) > lifoAfter {
		next = q.waiters.Back()
	}
	close(q.waiters.Remove(next).(*waiter).acquired)
}
