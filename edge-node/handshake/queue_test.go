package handshake

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestQueueTurnsLIFOUnderOverload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var q queue
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		served := make(chan int)
		for i := range 4 {
			go func() {
				if q.acquire(ctx, false /* screened */) {
					served <- i
				}
			}()
			synctest.Wait()
		}
		for _, want := range []int{0, 3, 2} {
			q.release(true /* served */)
			if got := <-served; got != want {
				t.Errorf("served %d, want %d", got, want)
			}
			time.Sleep(2 * lifoAfter)
		}
		cancel()
		synctest.Wait()
		q.release(true /* served */)
		if q.free != 1 {
			t.Error("a cancelled waiter took the free slot")
		}
	})
}
