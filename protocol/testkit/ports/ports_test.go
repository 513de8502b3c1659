package ports

import (
	"slices"
	"testing"
)

// Two pools stand for two processes: they share nothing but the kernel.
func TestPortPoolsDoNotOverlap(t *testing.T) {
	var pools [2]portPool
	t.Cleanup(func() {
		for _, lock := range slices.Concat(pools[0].locks, pools[1].locks) {
			lock.Close()
		}
	})
	seen := map[int]bool{}
	for i := range 3 * blockSize {
		port, err := pools[i%2].take()
		if err != nil || seen[port] {
			t.Fatalf("take() = %d, %v; want a new port", port, err)
		}
		seen[port] = true
	}
}
