package container

import (
	"container/heap"

	"github.com/barrage-im/barrage/protocol/ops/shrink"
)

// A Handle is embedded in the items of a Heap. It is zero while the item is in no heap.
type Handle struct{ position int } // index + 1

// InHeap reports whether the item is in a heap.
func (h *Handle) InHeap() bool { return h.position != 0 }

func (h *Handle) handle() *Handle { return h }

// An Item is a pointer to a struct that embeds a Handle.
type Item[T any] interface {
	handle() *Handle
	// Before must be a total order, so that all replicas agree on the first item.
	Before(other T) bool
}

// A Heap is a priority queue whose items can be moved and removed. The zero value is empty.
type Heap[T Item[T]] struct{ items heapItems[T] }

// Len returns the number of items.
func (h *Heap[T]) Len() int { return len(h.items) }

// First returns the first item, or nil.
func (h *Heap[T]) First() (first T) {
	if len(h.items) > 0 {
		first = h.items[0]
	}
	return first
}

// Set adds an item, or moves it after its priority has changed.
func (h *Heap[T]) Set(x T) {
	if at := x.handle(); at.InHeap() {
		heap.Fix(&h.items, at.position-1)
	} else {
		heap.Push(&h.items, x)
	}
}

// Remove removes an item, if it is in the heap.
func (h *Heap[T]) Remove(x T) {
	if at := x.handle(); at.InHeap() {
		heap.Remove(&h.items, at.position-1)
	}
}

// Valid reports whether the items are in order. They are not if a priority was changed without Set.
func (h *Heap[T]) Valid() bool {
	for i, x := range h.items {
		if x.handle().position != i+1 || i > 0 && h.items.Less(i, (i-1)/2) {
			return false
		}
	}
	return true
}

// heapItems implements heap.Interface.
type heapItems[T Item[T]] []T

func (h heapItems[T]) Len() int { return len(h) }

func (h heapItems[T]) Less(i, j int) bool { return h[i].Before(h[j]) }

func (h heapItems[T]) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].handle().position = i + 1
	h[j].handle().position = j + 1
}

func (h *heapItems[T]) Push(x any) {
	item := x.(T)
	*h = append(*h, item)
	item.handle().position = len(*h)
}

func (h *heapItems[T]) Pop() any {
	last := len(*h) - 1
	item := (*h)[last]
	clear((*h)[last:])
	*h = shrink.Slice((*h)[:last])
	item.handle().position = 0
	return item
}
