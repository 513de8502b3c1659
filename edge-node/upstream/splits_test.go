package upstream_test

import (
	"fmt"
	"log/slog"
	"slices"
	"testing"

	"github.com/barrage-im/barrage/edge-node/coretest"
	"github.com/barrage-im/barrage/edge-node/upstream"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// accepting is the owner of publishes that must be stored.
type accepting struct{ t *testing.T }

func (accepting) Flush() {}
func (a accepting) OnResult(p *upstream.Publish, r *rpc.Result) {
	if r.GetCode() != 0 {
		a.t.Errorf("a publish to %s got code %d", p.Room, r.GetCode())
	}
}

func TestCommandsFollowSplits(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	all := []*rpc.CutRule{{Pattern: "room-1*", Moves: true}}
	for name, test := range map[string]struct {
		splits  []*rpc.Cut
		stored  bool // the commands before the split are applied, but not answered
		welcome bool // the edge learns the splits from a new link
	}{
		"a split":             {splits: []*rpc.Cut{{Id: 1, From: 1, To: 3, Split: true, Share: 1 << 31}}, stored: true},
		"a reassignment":      {splits: []*rpc.Cut{{Id: 1, From: 1, To: 2, Rules: all}}},
		"splits in a welcome": {splits: []*rpc.Cut{{Id: 1, From: 1, To: 3, Split: true, Share: 1 << 31}, {Id: 3, From: 3, To: 4, Split: true, Share: 1 << 31}}, stored: true, welcome: true},
		"both kinds at once":  {splits: []*rpc.Cut{{Id: 1, From: 1, To: 2, Rules: all}, {Id: 2, From: 2, To: 3, Split: true, Rules: all}}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			core := coretest.New()
			if err := core.Start(); err != nil {
				t.Fatal(err)
			}
			t.Cleanup(core.Stop)
			c, err := upstream.Start(upstream.Config{Nodes: []string{core.Address()}, Edge: "edge-1", Region: "eu", BufferTimeout: 1 << 40}, slog.New(slog.DiscardHandler), nil)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(c.Close)
			await.True(t, "the edge is connected", c.Connected)
			core.Deaf(!test.stored) // a shard reassigns only rooms that do not exist
			var rooms []string
			for i := range 24 {
				rooms = append(rooms, fmt.Sprint("room-", i))
				c.Enter(rooms[i], "ann", "", nil)
				c.Enter(rooms[i], "ben", "", nil)
			}
			everywhere := func(what string, ok func(room string) bool) {
				t.Helper()
				await.True(t, what, func() bool { return !slices.ContainsFunc(rooms, func(room string) bool { return !ok(room) }) })
			}
			members := func(n uint32) func(string) bool {
				return func(room string) bool { got, _ := core.Members(room); return got == n }
			}
			act := func(text string) {
				for _, room := range rooms {
					if err := c.Publish(upstream.Publish{Room: room, Owner: accepting{t}}, &upstream.Message{User: "ann", Key: []byte(text), Text: []byte(text)}); err != nil {
						t.Fatal(err)
					}
					if err := c.React(room, "heart", 1); err != nil {
						t.Fatal(err)
					}
				}
			}
			if test.stored {
				everywhere("two members", members(2))
			}

			core.Silence(test.stored)
			act("before")
			for _, room := range rooms {
				c.Exit(room, "ben")
			}
			if test.stored {
				everywhere("the first reaction", func(room string) bool { return core.Reactions(room) == 1 })
			} else {
				await.True(t, "the sums of reactions are in the lanes", func() bool { return upstream.ReactionsQueued(c) == len(rooms) })
			}
			for _, split := range test.splits {
				core.Split(split)
			}
			act("fenced")
			if test.welcome {
				core.Stop()
			}
			core.Route()
			core.Silence(false)
			core.Deaf(false)
			core.Reset()
			if test.welcome {
				if err := core.Start(); err != nil {
					t.Fatal(err)
				}
			}
			act("after")

			await.True(t, "everything is answered", func() bool { return c.Pending() == 0 })
			everywhere("one member", members(1))
			for _, room := range rooms {
				if texts, n := core.Texts(room), core.Reactions(room); !slices.Equal(texts, []string{"before", "fenced", "after"}) || n != 3 {
					t.Errorf("%s has %q and %d reactions, want three of each, in order", room, texts, n)
				}
			}
			if faults := core.Faults(); len(faults) > 0 {
				t.Error(faults)
			}

			core.Split(&rpc.Cut{Id: 9, From: 2, To: 9, Split: true, Share: 1 << 31})
			core.Route()
			await.True(t, "an idle edge has leased the new shard", func() bool { return core.Generation(c.Incarnation(), 9) > 0 })
		})
	}
}
