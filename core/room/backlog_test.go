package room_test

import (
	"fmt"
	"testing"

	"github.com/barrage-im/barrage/core/machine/machinetest"
	"github.com/barrage-im/barrage/core/room/msglog"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// readings describes what readers get of room "a" around the seq first.
func readings(t *testing.T, c *chat, first uint64) (out []string) {
	t.Helper()
	now := info(t, c.replica, "a")
	note := func(what string, page msglog.Page, err *protocol.Error) {
		if err != nil {
			out = append(out, fmt.Sprint(what, ": ", err.Code, ", first ", err.First))
		} else {
			out = append(out, fmt.Sprint(what, ": ", page.Start, "+", page.Count, ", more ", page.More, ", CRC ", page.CRC))
		}
	}
	for _, reverse := range []bool{false, true} {
		for _, from := range []uint64{0, 1, 15_000, first - 1, first, first + 18, first + 19, first + 20} {
			page, err := msglog.History(&c.store, now.View, from, 20, 0, reverse)
			note(fmt.Sprint("from ", from, ", reverse ", reverse), page, err)
		}
		page, seq, err := msglog.HistoryAt(&c.store, now.View, msglog.TimeQuery{TimeMS: 1, Earlier: 5, Limit: 20, Reverse: reverse})
		note(fmt.Sprint("by time at ", seq, ", first ", page.First), page, err)
	}
	return out
}

// Level 2 trims everything at once. Level 3 takes several entries, but readers must not notice.
func TestReadersGetNothingThatWaitsToBeTrimmed(t *testing.T) {
	need.Tier(t, need.Slow)
	for name, lower := range map[string]func(*rpc.Policy){
		"messages":   func(p *rpc.Policy) { p.RetainMessages = 250 },
		"bytes":      func(p *rpc.Policy) { p.RetainBytes = 5000 },
		"age":        func(p *rpc.Policy) { p.RetainAgeMs = uint64(pastKeyWindow) + 10 },
		"everything": func(p *rpc.Policy) { p.RetainAgeMs = 1000 },
	} {
		t.Run(name, func(t *testing.T) {
			want, got := newChat(2), newChat(rpc.LevelColdHistory)
			step := func(what string, do func(*chat)) {
				t.Helper()
				do(want)
				do(got)
				first := info(t, want.replica, "a").First
				wanted := readings(t, want, first)
				for i, reading := range readings(t, got, first) {
					if reading != wanted[i] {
						t.Fatalf("%s\n%s, want\n%s", what, reading, wanted[i])
					}
				}
			}
			blocks := func(c *chat) int { return len(machinetest.Keys(&c.store, 'b')) }
			high := &rpc.Policy{Pattern: "*", RetainMessages: rpc.MaxRetainMessages, RetainBytes: rpc.MaxRetainBytes}
			step("a lower retention", func(c *chat) {
				c.fill("a", 300, 100)
				c.wait(pastKeyWindow)
				low := rpc.EffectivePolicy(high)
				lower(low)
				c.must(c.now, fromLeader(policies(2, low)))
				c.send(presence(&rpc.RoomPresence{Room: "a", Sessions: 1}))
			})
			if n := blocks(got); n < 200 {
				t.Fatalf("one entry has read and deleted all but %d of 300 blocks", n)
			}
			step("a restart", func(c *chat) {
				if err := c.Load(&c.store); err != nil {
					t.Fatal(err)
				}
			})
			step("a publish", func(c *chat) { c.fill("a", 1, 30) })
			step("a higher retention", func(c *chat) {
				c.must(c.now, fromLeader(policies(3, high)))
				c.fill("a", 1, 30)
			})
			step("a second later", func(c *chat) { c.wait(1000) })
			if a, b := info(t, got.replica, "a"), info(t, want.replica, "a"); a.First != b.First || a.Bytes != b.Bytes || blocks(got) != blocks(want) {
				t.Errorf("%+v in %d blocks, want %+v in %d", a, blocks(got), b, blocks(want))
			}
			if err := got.Check(&got.store); err != nil {
				t.Error(err)
			}
		})
	}
}

// The deadline for erased text counts from its expiry, so the blocks must go soon even if nobody uses the shard.
func TestHistoryThatExpiresAtOnceIsDeletedWithinSeconds(t *testing.T) {
	c := newChat(rpc.LevelColdHistory)
	for i := range 100 {
		c.fill(fmt.Sprint("room-", i), 6, 100)
	}
	c.send(moderate(&rpc.Moderate{Room: "room-99", Actor: "m", Rank: 1, Action: "purge", User: "u"}))
	c.wait(rpc.MaxRetainAge.Milliseconds() + 3000)
	for _, kind := range []byte("bx") {
		if left := machinetest.Keys(&c.store, kind); len(left) > 0 {
			t.Errorf("%d records of kind %c are left", len(left), kind)
		}
	}
}
