package overload

import "container/list"

// A RoundRobin is a queue in which rooms take turns. Within a room it is first in, first out.
// The zero value is empty. It has no lock.
type RoundRobin[T any] struct {
	rooms map[string]*roomQueue // never has an empty one
	order list.List             // of *roomQueue
}

type roomQueue struct {
	name  string
	items list.List
	place *list.Element
}

// A Position identifies an item in a RoundRobin.
type Position struct {
	room *roomQueue
	item *list.Element
}

// Push appends an item to its room.
func (r *RoundRobin[T]) Push(room string, item T) Position {
	q := r.rooms[room]
	if q == nil {
		if r.rooms == nil {
			r.rooms = map[string]*roomQueue{}
		}
		q = &roomQueue{name: room}
		q.place = r.order.PushBack(q)
		r.rooms[room] = q
	}
	return Position{q, q.items.PushBack(item)}
}

// MoveToFront makes an item the next one.
func (r *RoundRobin[T]) MoveToFront(p Position) {
	p.room.items.MoveToFront(p.item)
	r.order.MoveToFront(p.room.place)
}

// Peek returns the next item, or the zero value.
func (r *RoundRobin[T]) Peek() (item T) {
	if front := r.order.Front(); front != nil {
		item = front.Value.(*roomQueue).items.Front().Value.(T)
	}
	return item
}

// Pop removes the next item, which must exist.
func (r *RoundRobin[T]) Pop() T {
	item, q := r.Peek(), r.order.Front().Value.(*roomQueue)
	r.order.MoveToBack(q.place)
	r.Remove(Position{q, q.items.Front()})
	return item
}

// Remove removes an item, and reports whether it was still in the queue.
func (r *RoundRobin[T]) Remove(p Position) bool {
	q := p.room
	// list.Remove silently ignores an element that was removed before, so only the length shows whether it was there.
	before := q.items.Len()
	q.items.Remove(p.item)
	if q.items.Len() == before {
		return false
	}
	if q.items.Len() == 0 {
		r.order.Remove(q.place)
		delete(r.rooms, q.name)
	}
	return true
}
