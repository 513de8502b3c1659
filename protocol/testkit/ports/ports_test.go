package ports

import (
	"context"
	"net"
	"os"
	"os/exec"
	"slices"
	"sync"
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

func TestPortIsFreeWhileProgramsStart(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	var starters sync.WaitGroup
	defer starters.Wait()
	defer cancel()
	for range 4 {
		starters.Go(func() {
			for ctx.Err() == nil {
				_ = exec.CommandContext(ctx, os.Args[0], "-test.run=^$").Run() // only its start matters
			}
		})
	}

	for range 20 {
		address := Reserve(t)
		for range 100 {
			l, err := net.Listen("tcp", address)
			if err != nil {
				t.Fatal(err)
			}
			l.Close()
			AwaitFree(t, address)
		}
	}
}
