package container

import (
	"slices"
	"testing"
)

type timer struct {
	Handle
	due int
}

func (x *timer) Before(other *timer) bool { return x.due < other.due }

func TestHeapMovesAndRemovesItems(t *testing.T) {
	var h Heap[*timer]
	timers := []*timer{{due: 3}, {due: 1}, {due: 4}, {due: 2}}
	for _, x := range timers {
		h.Set(x)
	}
	timers[1].due = 9
	if h.Valid() {
		t.Error("valid after a change without Set")
	}
	h.Set(timers[1])
	h.Remove(timers[0])
	h.Remove(timers[0])
	var got []int
	for x := h.First(); x != nil; x = h.First() {
		got = append(got, x.due)
		h.Remove(x)
	}
	if want := []int{2, 4, 9}; !slices.Equal(got, want) {
		t.Errorf("order %v, want %v", got, want)
	}
}
