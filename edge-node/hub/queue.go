package hub

import "sync"

// A queue passes items to the goroutines that call run. It has no limit of its own,
// because the number of items is bounded by the number of rooms and members.
type queue[T any] struct {
	mu     sync.Mutex // guards the fields below
	more   *sync.Cond
	items  []T
	head   int
	closed bool
}

// idleCapacity bounds the items that an empty queue keeps memory for.
const idleCapacity = 1024

func newQueue[T any]() *queue[T] {
	q := &queue[T]{}
	q.more = sync.NewCond(&q.mu)
	return q
}

func (q *queue[T]) put(item T) {
	q.mu.Lock()
	if q.head > 64 && q.head*2 > len(q.items) {
		n := copy(q.items, q.items[q.head:])
		clear(q.items[n:])
		q.items, q.head = q.items[:n], 0
	}
	q.items = append(q.items, item)
	q.mu.Unlock()
	q.more.Signal()
}

// run calls f for each item until close is called.
func (q *queue[T]) run(f func(T)) {
	for {
		q.mu.Lock()
		for q.head == len(q.items) && !q.closed {
			q.items, q.head = q.items[:0], 0
			if cap(q.items) > idleCapacity {
				q.items = nil
			}
			q.more.Wait()
		}
		if q.closed {
			q.mu.Unlock()
			return
		}
		item := q.items[q.head]
		var zero T
		q.items[q.head] = zero
		q.head++
		q.mu.Unlock()
		f(item)
	}
}

func (q *queue[T]) close() {
	q.mu.Lock()
	q.closed = true
	q.mu.Unlock()
	q.more.Broadcast()
}
