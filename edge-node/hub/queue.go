package hub

import (
	"sync"
	"sync/atomic"
	"time"
)

// A queue passes items to the goroutines that call run. It has no limit of its own,
// because the number of items is bounded by the number of rooms and members.
type queue[T any] struct {
	clock *atomic.Int64 // Hub.clock

	mu          sync.Mutex // guards the fields below
	more        *sync.Cond
	normal, low fifo[T]
	closed      bool
}

// While items of both priorities wait, normal ones get normalWeight times as much running time as low-priority ones.
const normalWeight = 3

func newQueue[T any](clock *atomic.Int64) *queue[T] {
	q := &queue[T]{clock: clock}
	q.more = sync.NewCond(&q.mu)
	return q
}

func (q *queue[T]) put(item T)    { q.putIn(&q.normal, item) }
func (q *queue[T]) putLow(item T) { q.putIn(&q.low, item) }

func (q *queue[T]) putIn(f *fifo[T], item T) {
	q.mu.Lock()
	f.push(item, q.clock.Load())
	q.mu.Unlock()
	q.more.Signal()
}

// run calls f for each item until close is called.
func (q *queue[T]) run(f func(T)) {
	var credit time.Duration // running time that is owed to low-priority items
	for {
		q.mu.Lock()
		for q.normal.empty() && q.low.empty() && !q.closed {
			credit = 0
			q.more.Wait()
		}
		if q.closed {
			q.mu.Unlock()
			return
		}

		contended := !q.normal.empty() && !q.low.empty()
		from := &q.normal
		if from.empty() || contended && credit > 0 {
			from = &q.low
		}
		item := from.pop()
		q.mu.Unlock()

		if !contended {
			f(item)
			continue
		}

		// While both kinds wait, normal items earn credit, and items of low priority spend it.
		began := time.Now()
		f(item)

		// Clamp the measurement: a coarse clock may report 0, and a goroutine that was descheduled reports far too much.
		took := min(max(time.Since(began), time.Microsecond), 5*time.Millisecond)
		if from == &q.low {
			took *= -normalWeight
		}
		credit += took
	}
}

// wait returns how long the oldest item has waited.
func (q *queue[T]) wait() time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()
	now := q.clock.Load()
	return max(q.normal.wait(now), q.low.wait(now))
}

func (q *queue[T]) close() {
	q.mu.Lock()
	q.closed = true
	q.mu.Unlock()
	q.more.Broadcast()
}

// A fifo has the items of one priority.
type fifo[T any] struct {
	entries    []entry[T]
	frontIndex int
}

type entry[T any] struct {
	item  T
	since int64 // when the item was queued, by Hub.clock
}

// idleCapacity bounds the items that an empty fifo keeps memory for.
const idleCapacity = 1024

func (f *fifo[T]) empty() bool { return f.frontIndex == len(f.entries) }

func (f *fifo[T]) push(item T, now int64) {
	// Reuse the front of the slice once more than half of it has been consumed.
	if f.frontIndex > 64 && f.frontIndex*2 > len(f.entries) {
		n := copy(f.entries, f.entries[f.frontIndex:])
		clear(f.entries[n:])
		f.entries, f.frontIndex = f.entries[:n], 0
	}

	f.entries = append(f.entries, entry[T]{item, now})
}

func (f *fifo[T]) pop() T {
	item := f.entries[f.frontIndex].item
	f.entries[f.frontIndex] = entry[T]{}
	f.frontIndex++

	if f.empty() {
		f.entries, f.frontIndex = f.entries[:0], 0
		if cap(f.entries) > idleCapacity {
			f.entries = nil
		}
	}
	return item
}

func (f *fifo[T]) wait(now int64) time.Duration {
	if f.empty() {
		return 0
	}
	return time.Duration(now - f.entries[f.frontIndex].since)
}
