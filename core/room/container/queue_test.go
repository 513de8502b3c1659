package container

import "testing"

func TestQueueKeepsOrderAndReleasesMemory(t *testing.T) {
	var q Queue[int]
	next, oldest, most := 0, 0, 0
	for round := range 400 {
		pushes, pops := 97, 89
		if round >= 200 {
			pushes, pops = 3, 11
		}
		for range pushes {
			q.Push(next)
			next++
		}
		n := min(pops, q.Len())
		q.Pop(n)
		oldest += n
		most = max(most, cap(q.items))
		if q.Len() != next-oldest {
			t.Fatalf("round %d: %d items, want %d", round, q.Len(), next-oldest)
		}
		for i := range q.Len() {
			if *q.At(i) != oldest+i {
				t.Fatalf("round %d: item %d is %d, want %d", round, i, *q.At(i), oldest+i)
			}
		}
		if cap(q.items) > 8*max(q.Len(), 64) {
			t.Fatalf("round %d: memory for %d items, but the queue has only %d", round, cap(q.items), q.Len())
		}
	}
	if q.Len() != 0 || q.items != nil || most < 1600 {
		t.Errorf("the queue has %d items and memory for %d; the largest memory was %d", q.Len(), cap(q.items), most)
	}
}
