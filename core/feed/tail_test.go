package feed

import (
	"fmt"
	"testing"

	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/core/room/msglog"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func watchRoom(h *tailCache, name string) *cursor {
	c := &cursor{feed: &feed{wake: make(chan struct{}, 1)}, source: source{tails: h}, room: name}
	h.watch(c)
	return c
}

func block(epoch, first uint64, count int, text string) msglog.Block {
	b := msglog.Block{Room: "r", Epoch: epoch, First: first, Count: uint32(count)}
	for i := range uint64(count) {
		b.Records = protocol.AppendRecord(b.Records, first+i, 1, protocol.AppendBody(nil, "u", "", "", text, nil))
	}
	b.CRC = protocol.CRC(b.Records)
	return b
}

func apply(h *tailCache, blocks ...msglog.Block) { h.applied(&room.Effects{Blocks: blocks}) }

func TestTailIsKeptAsLongAsCursorNeedsIt(t *testing.T) {
	h := new(tailCache)
	quick, slow := watchRoom(h, "r"), watchRoom(h, "r")
	for _, c := range []*cursor{quick, slow} {
		h.seek(c, 9, 1, 0)
	}
	apply(h, block(9, 1, 3, "a"), block(9, 4, 2, "b"))
	got, r := h.read(quick, nil)
	if r != inTail || len(got) != 2 {
		t.Fatalf("%v, %d blocks", r, len(got))
	}
	h.advance(quick, 6)
	_, r = h.read(quick, nil)
	if r != atHead {
		t.Fatal(r)
	}
	if h.bytes == 0 {
		t.Fatal("the slow cursor's blocks were removed")
	}
	h.advance(slow, 3) // in the middle of a block
	got, r = h.read(slow, nil)
	if r != inTail || len(got) != 2 {
		t.Fatalf("%v, %d blocks", r, len(got))
	}
	m, err := encodeBlock(&got[0], slow.next)
	mustEqual(t, "error", err, nil)
	mustEqual(t, "first seq", m.GetFirst(), 3)
	mustEqual(t, "count", m.GetCount(), 1)
	mustEqual(t, "seq of the first record", protocol.RecordSeq(m.GetRecords()), 3)
	mustEqual(t, "CRC", m.GetCrc(), protocol.CRC(m.GetRecords()))
	h.advance(slow, 6)
	_, r = h.read(slow, nil)
	if r != atHead || h.bytes != 0 {
		t.Fatalf("%v, %d bytes are still kept", r, h.bytes)
	}
}

func TestTailIsBounded(t *testing.T) {
	h := new(tailCache)
	c := watchRoom(h, "r")
	h.seek(c, 9, 1, 0)
	for i := range uint64(2 * maxTailBlocks) {
		apply(h, block(9, i+1, 1, fmt.Sprintf("%01000d", i)))
	}
	tl := h.rooms["r"]
	if len(tl.blocks) > maxTailBlocks {
		t.Fatalf("the tail has %d blocks, want at most %d", len(tl.blocks), maxTailBlocks)
	}
	if tl.bytes > maxTailBytes {
		t.Fatalf("the tail has %d bytes, want at most %d", tl.bytes, maxTailBytes)
	}
	mustEqual(t, "bytes of all tails", h.bytes, tl.bytes)
	if _, r := h.read(c, nil); r != belowTail {
		t.Fatalf("the position of a cursor below the tail is %v", r)
	}
	h.unwatch(c)
	if h.bytes != 0 || len(h.rooms) != 0 {
		t.Fatal("the tail of a room without cursors was not removed")
	}
}

func TestTailDoesNotContinueAnotherEpoch(t *testing.T) {
	h := new(tailCache)
	c := watchRoom(h, "r")
	h.seek(c, 9, 1, 0)
	apply(h, block(9, 1, 1, "old"))
	h.applied(&room.Effects{DroppedRooms: []room.DroppedRoom{{Room: "r", Epoch: 9}}, Blocks: []msglog.Block{block(12, 1, 1, "new")}})
	if got, r := h.read(c, nil); r != otherEpoch || len(got) != 0 {
		t.Fatalf("%v, %d blocks", r, len(got))
	}
	h.seek(c, 12, 1, 1)
	if got, r := h.read(c, nil); r != inTail || got[0].Epoch != 12 {
		t.Fatal(r)
	}
	h.restored()
	if _, r := h.read(c, nil); r != otherEpoch {
		t.Fatalf("after a restore: %v", r)
	}
	h.applied(&room.Effects{Updates: []room.Update{{Room: "r", Epoch: 12, Members: 3}}})
	if u, ok := h.takeUpdate(c); !ok || !u.all {
		t.Fatalf("after a restore, the cursor got no full update: %+v", u)
	}
}

func TestSanctionsDoNotWaitBehindMemberCounts(t *testing.T) {
	h := new(tailCache)
	c := watchRoom(h, "r")
	h.seek(c, 9, 1, 0)

	// The sender has seen a new count, and has put it off.
	h.applied(&room.Effects{Updates: []room.Update{{Room: "r", Epoch: 9, Members: 2}}})
	mustEqual(t, "a count is urgent", h.hasUrgentUpdate(c), false)
	c.dirty = false

	banned := new(rpc.ModerationState).With(&rpc.Sanction{User: "eve", Action: protocol.Ban})
	h.applied(&room.Effects{Updates: []room.Update{{Room: "r", Epoch: 9, Members: 2, Moderation: banned}}})

	mustEqual(t, "the sender is woken", c.dirty, true)
	mustEqual(t, "a ban is urgent", h.hasUrgentUpdate(c), true)
}

func TestUpdatesAddUp(t *testing.T) {
	users := func(names ...string) (out []*rpc.UserPresence) {
		for _, n := range names {
			out = append(out, &rpc.UserPresence{User: n})
		}
		return out
	}
	h := new(tailCache)
	c := watchRoom(h, "r")
	h.seek(c, 9, 1, 0)
	for i, u := range []room.Update{
		{Joined: users("ann", "bob")},
		{Left: users("ann"), Policy: &rpc.Policy{Pattern: "x"}},
		{Moderation: new(rpc.ModerationState).WithSlowMode(5)},
		{Moderation: new(rpc.ModerationState).WithSlowMode(6)},
		{Joined: users("cid")},
	} {
		u.Room, u.Epoch, u.Members = "r", 9, uint64(i)
		h.applied(&room.Effects{Updates: []room.Update{u}})
	}
	u, ok := h.takeUpdate(c)
	mustEqual(t, "an update is pending", ok, true)
	mustEqual(t, "members", u.members, 4)
	mustEqual(t, "is a full update", u.all, false)
	mustEqual(t, "slow mode", u.moderation.SlowModeMs(), 6)
	mustEqual(t, "pattern of the policy", u.policy.GetPattern(), "x")
	mustEqual(t, "joined", fmt.Sprint(names(u.joined)), "[bob cid]")
	mustEqual(t, "left", fmt.Sprint(names(u.left)), "[ann]")
	if _, ok := h.takeUpdate(c); ok {
		t.Fatal("the same update was returned twice")
	}
	var crowd []string
	for i := range maxUpdateUsers + 1 {
		crowd = append(crowd, fmt.Sprint(i))
	}
	h.applied(&room.Effects{Updates: []room.Update{{Room: "r", Epoch: 9, Members: 300, Joined: users(crowd...)}}})
	if u, _ := h.takeUpdate(c); u.members != 300 || u.joined != nil {
		t.Fatalf("an update names %d users, which is above the limit", len(u.joined))
	}
}

func names(users []*rpc.UserPresence) (out []string) {
	for _, u := range users {
		out = append(out, u.GetUser())
	}
	return out
}
