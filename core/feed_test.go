package core_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func presence(t testing.TB, room string, sessions uint32) []byte {
	return encode(t, &rpc.Command{Op: &rpc.Command_Presence{Presence: &rpc.Presence{Rooms: []*rpc.RoomPresence{{
		Room: room, Sessions: sessions, Users: []*rpc.UserPresence{{User: "ann", Name: "Ann", Sessions: sessions}},
	}}}}})
}

func TestSubscriptionWaitsForItsRoom(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	e := c.attach(c.nodes[0], 7, 1)
	room := roomOf(t, e.welcome.GetState(), 1, "lobby")
	f := c.feed(c.nodes[0], 7)
	f.subscribe(room, 0, 0, 0)
	e.send(presence(t, room, 1))
	subscribed := f.subscribed()
	mustEqual(t, "members", subscribed.GetMembers(), 1)
	mustEqual(t, "head", subscribed.GetHead(), 0)
	mustEqual(t, "start", subscribed.GetStart(), 0)
	if subscribed.GetPolicy().GetRetainMessages() == 0 {
		t.Fatalf("got the policy %v, want one that retains messages", subscribed.GetPolicy())
	}

	e.send(presence(t, room, 3))
	for {
		if u := f.next().GetUpdate(); u != nil && u.GetMembers() == 3 {
			break
		}
	}
}

func TestFeedResumesWhereItsEdgeIs(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2)
	follower := c.follows(1)
	e := c.attach(c.nodes[0], 7, 1)
	room := roomOf(t, e.welcome.GetState(), 1, "lobby")
	for i := range 60 {
		e.publish(room, fmt.Sprint("u", i%10), fmt.Sprint("k", i), fmt.Sprint("m", i+1))
	}
	epoch := e.published()[0].GetEpoch()
	f := c.feed(follower, 7)

	f.subscribe(room, epoch, 25, 0) // probably in the middle of a block
	if s := f.subscribed(); s.GetStart() != 25 || s.GetEpoch() != epoch {
		t.Fatalf("resume after 25: %v", s)
	}
	if got := f.texts(room, 26, 60); got[0] != "m26" || got[34] != "m60" {
		t.Fatalf("resumed with %v", got)
	}

	f.subscribe(room, epoch, 70, 0) // ahead of this replica: answered at once, and blocks follow later
	if s := f.subscribed(); s.GetStart() != 70 {
		t.Fatalf("resume ahead of the head: %v", s)
	}
	for i := 60; i < 75; i++ {
		e.publish(room, fmt.Sprint("u", i%10), fmt.Sprint("k", i), fmt.Sprint("m", i+1))
	}
	_ = e.published()
	if got := f.texts(room, 71, 75); got[0] != "m71" {
		t.Fatalf("after the wait: %v", got)
	}

	f.subscribe(room, 0, 0, 5)
	if s := f.subscribed(); s.GetStart() != 70 || s.GetHead() != 75 {
		t.Fatalf("five recent ones: %v", s)
	}
	_ = f.texts(room, 71, 75)

	f.subscribe(room, 1, 4, 0) // an old room with the same name
	if s := f.subscribed(); s.GetStart() != 0 || s.GetEpoch() != epoch {
		t.Fatalf("resume in an old epoch: %v", s)
	}
	epochGap := f.next().GetGap()
	mustEqual(t, "reason of the gap", epochGap.GetReason(), "epoch")
	mustEqual(t, "epoch of the gap", epochGap.GetEpoch(), 1)
	mustEqual(t, "first seq of the gap", epochGap.GetFirst(), 5)
	_ = f.texts(room, 1, 75)
}

func TestTrimmedMessagesAreAGap(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	c.setPolicy(&rpc.Policy{Pattern: "*", RetainMessages: 10})
	e := c.attach(c.nodes[0], 7, 1)
	room := roomOf(t, e.welcome.GetState(), 1, "lobby")
	op := c.operator(c.nodes[0])
	for i := range 40 {
		e.publish(room, fmt.Sprint("u", i%10), fmt.Sprint("k", i), fmt.Sprint("m", i+1))
	}
	epoch := e.published()[0].GetEpoch()
	eventually(t, "history is trimmed", func() bool {
		e.publish(room, "x", protocol.FormatEpoch(uint64(len(e.published()))), "more")
		_ = e.published()
		d, err := op.ShowRoom(t.Context(), &rpc.HeadRequest{Room: room})
		return err == nil && d.GetFirst() > 20
	})
	f := c.feed(c.nodes[0], 7)
	f.subscribe(room, epoch, 3, 0)
	s := f.subscribed()
	if s.GetStart() != s.GetFirst()-1 {
		t.Fatalf("subscribed: %v", s)
	}
	gap := f.next().GetGap()
	mustEqual(t, "reason of the gap", gap.GetReason(), "trimmed")
	mustEqual(t, "first seq of the gap", gap.GetFirst(), 4)
	mustEqual(t, "last seq of the gap", gap.GetLast(), s.GetStart())
	_ = f.texts(room, s.GetFirst(), s.GetHead())
}

func TestSlowFeedDelaysNobody(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startCluster(t, 1)
	c.setPolicy(&rpc.Policy{Pattern: "*", PublishRate: 100_000, PublishBurst: 100_000})
	e := c.attach(c.nodes[0], 7, 1)
	room := roomOf(t, e.welcome.GetState(), 1, "lobby")
	eventually(t, "the policy reaches the shard", func() bool {
		e.publish(room, "first", "first", "first")
		_ = e.published()
		d, err := c.operator(c.nodes[0]).ShowRoom(t.Context(), &rpc.HeadRequest{Room: room})
		return err == nil && d.GetPolicy().GetPublishRate() == 100_000
	})
	slow, quick := c.unreadFeed(c.nodes[0], 8), c.feed(c.nodes[0], 9)
	slow.subscribe(room, 0, 0, 0)
	quick.subscribe(room, 0, 0, 0)
	const n, size = 3000, 4000
	text := strings.Repeat("x", size)
	read := uint64(1)
	_ = quick.subscribed()
	for i := range n {
		e.publish(room, fmt.Sprint("u", i), fmt.Sprint("k", i), text)
		if i%250 == 249 {
			_ = e.published() // within the room's rate
			_ = quick.texts(room, read+1, uint64(i+2))
			read = uint64(i + 2)
		}
	}
	for _, r := range e.published() {
		if r.GetCode() != 0 {
			t.Fatalf("publish: %v", r)
		}
	}
	// The slow feed was not read until now. It must continue where it stopped, or report a gap.
	slow.listen()
	next := slow.subscribed().GetStart() + 1
	for next <= n+1 {
		m := slow.next()
		switch {
		case m.GetGap() != nil:
			if m.GetGap().GetFirst() != next || m.GetGap().GetReason() != "trimmed" {
				t.Fatalf("gap %v, expected %d", m.GetGap(), next)
			}
			next = m.GetGap().GetLast() + 1
		case m.GetBlock() != nil:
			if m.GetBlock().GetFirst() != next {
				t.Fatalf("block from %d, expected %d", m.GetBlock().GetFirst(), next)
			}
			next += uint64(len(blockTexts(t, m.GetBlock())))
		}
	}
}

// An edge returns with a position from a cluster that no longer exists. Its epoch may be higher than all epochs of
// this cluster.
func TestPositionFromOtherClusterIsGap(t *testing.T) {
	c := startCluster(t, 2)
	e := c.attach(c.nodes[0], 7, 1)
	room := roomOf(t, e.welcome.GetState(), 1, "lobby")
	for i := range 6 {
		e.publish(room, "ann", fmt.Sprint("k", i), fmt.Sprint("m", i+1))
	}
	epoch := e.published()[0].GetEpoch()
	if epoch < 1<<40 {
		t.Errorf("a room has epoch %d, which another cluster may have used too", epoch)
	}
	for _, n := range c.nodes {
		c.history(n, room, 6) // a replica that does not have the room yet would respond that it is gone
		f := c.feed(n, 7)
		for _, other := range []uint64{4, epoch - 1, epoch + 10_000, epoch + 1<<50} {
			f.subscribe(room, other, 3, 0)
			if s := f.subscribed(); s.GetStart() != 0 || s.GetEpoch() != epoch {
				t.Fatalf("epoch %d of another cluster, now %d: %v", other, epoch, s)
			}
			gap := f.next().GetGap()
			mustEqual(t, "epoch of the gap", gap.GetEpoch(), other)
			mustEqual(t, "reason of the gap", gap.GetReason(), "epoch")
			mustEqual(t, "first seq of the gap", gap.GetFirst(), 4)
			if got := f.texts(room, 1, 6); got[0] != "m1" {
				t.Fatalf("epoch %d of another cluster: got %v", other, got)
			}
			f.subscribe(room+"x", other, 3, 0) // a room that this cluster has never had
			if g := f.next().GetGone(); g.GetEpoch() != other {
				t.Fatalf("epoch %d of a room that does not exist: %v", other, g)
			}
		}
	}
}
