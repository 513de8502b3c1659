package shrink_test

import (
	"runtime"
	"testing"

	"github.com/barrage-im/barrage/protocol/ops/shrink"
)

func heap() int {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

func TestMapKeepsItsEntriesAndReturnsItsMemory(t *testing.T) {
	const n = 100_000
	before, m := heap(), map[int]int{}
	for i := range n {
		m[i] = -i
	}
	var peak shrink.Peak
	for key := range m {
		if key%1000 != 0 {
			shrink.Delete(&m, &peak, key)
		}
	}
	if kept := heap() - before; kept > n {
		t.Errorf("%d bytes are kept", kept)
	}
	if len(m) != n/1000 || m[7000] != -7000 {
		t.Errorf("the map is %v", m)
	}
}

func TestSlicesReturnTheirMemory(t *testing.T) {
	s := append(make([]int, 0, 10_000), 1, 2)
	if got := shrink.Slice(s); len(got) != 2 || got[1] != 2 || cap(got) > 4 {
		t.Errorf("%v with capacity %d", got, cap(got))
	}
	if got := shrink.Buffer(s); cap(got) != 0 {
		t.Errorf("a large buffer keeps the capacity %d", cap(got))
	}
	if got := shrink.Buffer(s[:2:8]); cap(got) != 8 || len(got) != 0 || s[0] != 0 {
		t.Error("a small buffer is not cleared and kept")
	}
}
