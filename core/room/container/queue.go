// Package container has the generic collections that the components of a room shard share. They release memory when
// they shrink.
package container

// Queue is a first-in first-out list that can be indexed from its oldest item.
type Queue[T any] struct {
	items      []T
	frontIndex int // 0 <= frontIndex <= len(items); the items before it were removed
}

// Len returns the number of items.
func (q *Queue[T]) Len() int { return len(q.items) - q.frontIndex }

// Items returns all items, the oldest first. The slice is valid until the queue changes.
func (q *Queue[T]) Items() []T { return q.items[q.frontIndex:] }

// At returns item i.
func (q *Queue[T]) At(i int) *T { return &q.items[q.frontIndex+i] }

// Push appends an item.
func (q *Queue[T]) Push(v T) { q.items = append(q.items, v) }

// Pop removes the n oldest items. When more than half of the slice is unused, the remaining items move to the front,
// so a pop costs on average no more than the pushes before it. Memory is released when three quarters of it are
// unused.
func (q *Queue[T]) Pop(n int) {
	q.frontIndex += n
	switch rest := q.Len(); {
	case rest == 0:
		*q = Queue[T]{}
	case q.frontIndex > rest && q.frontIndex >= 64:
		into := q.items[:0]
		if cap(q.items) > 4*rest {
			into = make([]T, 0, 2*rest)
		}
		q.items = append(into, q.items[q.frontIndex:]...)
		q.frontIndex = 0
	}
}
