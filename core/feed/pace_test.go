package feed

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestPacingDelaysOnlyBusyRoomsWithManyEdges(t *testing.T) {
	for _, c := range []struct {
		why         string
		edges, size int
		every       time.Duration
		rounds      int // in which the 100 blocks are sent
	}{
		{"quiet", minPacedFeeds, 1, paceEvery, 100},
		{"few edges", minPacedFeeds - 1, 1, 2 * time.Millisecond, 100},
		{"large blocks", minPacedFeeds, maxBlock, 2 * time.Millisecond, 100},
		{"busy", minPacedFeeds, 1, 2 * time.Millisecond, paceBurst + 8},
	} {
		synctest.Test(t, func(t *testing.T) {
			h := new(tailCache)
			var last *cursor
			for range c.edges {
				last = watchRoom(h, "r")
				h.seek(last, 9, 1, 0)
			}
			rounds := 0
			serve := func() {
				synctest.Wait()
				woken := len(last.feed.take(nil)) > 0
				if blocks, _ := h.read(last, nil); len(blocks) > 0 && woken {
					h.advance(last, end(&blocks[len(blocks)-1]))
					rounds++
				} else if len(blocks) > 0 {
					t.Fatalf("%s: the cursor has blocks, but was not woken", c.why)
				}
			}
			for seq := range uint64(100) {
				apply(h, block(9, seq+1, 1, string(make([]byte, c.size))))
				serve()
				time.Sleep(c.every)
			}
			time.Sleep(paceEvery)
			serve()
			if rounds != c.rounds || last.next != 101 {
				t.Errorf("%s: %d rounds up to %d, want %d", c.why, rounds, last.next, c.rounds)
			}
		})
	}
}
