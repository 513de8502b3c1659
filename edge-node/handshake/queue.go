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

	interval time.Duration // moving average of the time in which the queue advances by one waiter
	movedAt  time.Time     // when it last advanced, or got its first waiter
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

func (q *queue) release() {
	q.mu.Lock()
	defer q.mu.Unlock()
	next := q.waiters.Front()
	if next == nil {
		q.free++
		return
	}

	now := time.Now()
	q.interval += (now.Sub(q.movedAt) - q.interval) / intervalSamples
	q.movedAt = now

	if now.Sub(next.Value.(*waiter).since) > lifoAfter {
		next = q.waiters.Back()
	}
	close(q.waiters.Remove(next).(*waiter).acquired)
}
