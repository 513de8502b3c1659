package edgenode

import (
	"slices"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/wire"
)

// cancelJoin sends a join that has to wait, leaves the room, and checks both replies.
func (c *peer) cancelJoin(t *testing.T, room string) {
	t.Helper()
	join := c.send(joining(room))
	if got := c.call(leaving(room)); got.GetLeft() == nil {
		t.Fatalf("leave: got %v, want left", got)
	}
	refused(t, c.reply(join), protocol.NotJoined)
}

func TestLeaveCancelsPendingJoin(t *testing.T) {
	core := startCore(t)
	e := startEdge(t, core, func(c *Config) { c.Tails.JoinTimeout = time.Hour })
	ann := enter(t, e, "tcp", "ann")

	// Joins wait while core is away. She swipes away from one room, and away and back in another.
	core.Stop()
	ann.cancelJoin(t, "gone")
	ann.cancelJoin(t, "back")
	again := ann.send(joining("back"))
	serveCore(t, core)

	if got := ann.reply(again); got.GetJoined() == nil {
		t.Fatalf("second join: got %v, want joined", got)
	}
	bob := enter(t, e, "tcp", "bob")
	bob.join("gone")
	core.Append("gone", "not for ann")
	core.Append("back", "for ann")
	bob.expect("gone", 1, 1)
	ann.expect("back", 1, 1)

	for _, room := range []string{"gone", "back"} {
		await.True(t, "one member in "+room, func() bool {
			sessions, _ := core.Members(room)
			return sessions == 1
		})
	}
	ann.call(leaving("back"))
	late := ann.received(func(f *wire.ServerFrame) bool {
		return slices.Contains([]string{f.GetJoined().GetRoom(), f.GetBatch().GetRoom(), f.GetPresence().GetRoom()}, "gone")
	})
	if len(late) > 0 {
		t.Errorf("got %v, want no frame of the room that was left", late)
	}
}

func TestCancelledJoinsAreLimited(t *testing.T) {
	release := make(chan struct{})
	_, e := gated(t, "closed", func(question string) string {
		if question != "connect ann" {
			<-release
		}
		return `{"allow":true}`
	}, func(c *Config) { c.Limits.Rooms = 2 })
	ann := enter(t, e, "tcp", "ann")

	// Cancelled joins do not use up the connection's rooms, but they still cost the edge work.
	func() {
		defer close(release)
		for _, room := range []string{"a", "b", "c", "d"} {
			ann.cancelJoin(t, room)
		}
		refused(t, ann.call(joining("e")), protocol.Overloaded)
	}()

	await.True(t, "a join after the cancelled ones have ended", func() bool { return ann.call(joining("e")).GetJoined() != nil })
}
