package room_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/core/machine/machinetest"
	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/core/room/msglog"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// blockKeys returns the keys of the stored blocks, sorted.
func (r *replica) blockKeys() [][]byte { return machinetest.Keys(&r.store, 'b') }

// threeBlocks returns a room with messages 1 to 6, two in each block.
func threeBlocks() (*replica, room.Info) {
	r := newReplica()
	r.must(1000, fromEdge(laneAt{edge: 1, generation: 1, first: 1}, lease("e", 5000)))
	for i := range uint64(3) {
		r.must(1000, fromEdge(laneAt{edge: 1, generation: 1, first: 2 + 2*i},
			publish("a", "u", fmt.Sprint(2*i), "one"), publish("a", "u", fmt.Sprint(2*i+1), "two")))
	}
	info, _ := r.Info("a")
	return r, info
}

func TestHistoryNeverServesDamage(t *testing.T) {
	for _, reverse := range []bool{false, true} {
		r, info := threeBlocks()
		middle := r.blockKeys()[1]
		value, _, _ := r.store.Get(middle)
		for i := range value {
			value[i] ^= 0x10
			r.store.Set(middle, value)
			if _, err := msglog.History(&r.store, info.View, 0, 0, 0, reverse); !errors.Is(err, &protocol.Error{Code: protocol.Corrupt}) {
				t.Fatalf("reverse=%t: byte %d of a block is damaged, but History returned %v", reverse, i, err)
			}
			value[i] ^= 0x10
		}
		r.store.Delete(middle)
		if _, err := msglog.History(&r.store, info.View, 0, 0, 0, reverse); !errors.Is(err, &protocol.Error{Code: protocol.Corrupt}) {
			t.Errorf("reverse=%t: a block is missing, but History returned %v", reverse, err)
		}
		r.store.Set(middle, value)
		r.store.Set(append(middle[:len(middle)-1:len(middle)-1], 4), value)
		if _, err := msglog.History(&r.store, info.View, 0, 0, 0, reverse); !errors.Is(err, &protocol.Error{Code: protocol.Corrupt}) {
			t.Errorf("reverse=%t: a block has the wrong key, but History returned %v", reverse, err)
		}
	}
}

// A reader's snapshot may be newer than the info. If messages were removed meanwhile, History must return an error
// and not skip them.
func TestHistoryReportsConcurrentRemoval(t *testing.T) {
	r, info := threeBlocks()
	r.store.Delete(r.blockKeys()[0])
	if _, err := msglog.History(&r.store, info.View, 1, 0, 0, false); err.Code != protocol.Corrupt {
		t.Errorf("the first block is missing: %v, want corrupt", err)
	}

	r, info = threeBlocks()
	r.must(1000, fromLeader(policies(1, &rpc.Policy{Pattern: "*", RetainMessages: 3, IdleMs: 1})))
	r.must(125_000, fromEdge(laneAt{edge: 1, generation: 2, first: 1}, lease("e", 5000), publish("a", "u", "new", "x")))
	for _, reverse := range []bool{false, true} {
		_, err := msglog.History(&r.store, info.View, 1, 0, 0, reverse)
		if err == nil {
			t.Fatalf("reverse=%t: got no error for a trimmed message", reverse)
		}
		checkEqual(t, fmt.Sprintf("reverse=%t: code", reverse), err.Code, protocol.Trimmed)
		checkEqual(t, fmt.Sprintf("reverse=%t: first", reverse), err.First, 5)
		checkEqual(t, fmt.Sprintf("reverse=%t: head", reverse), err.Head, 7)
	}

	r.must(90_000_000, fromLeader(tick()))
	if _, err := msglog.History(&r.store, info.View, 1, 0, 0, false); err.Code != protocol.NotFound {
		t.Errorf("the room was dropped: %v, want not_found", err)
	}
	r.must(90_000_000, fromEdge(laneAt{edge: 1, generation: 3, first: 1}, lease("e", 5000), publish("a", "u", "k", "x")))
	if _, err := msglog.History(&r.store, info.View, 6, 0, 0, false); err.Code != protocol.EpochChanged {
		t.Errorf("the room was re-created: %v, want epoch_changed", err)
	}
}

// A snapshot may have more messages than the info. The page must end where the info ends.
func TestHistoryEndsWithItsInfo(t *testing.T) {
	r, info := threeBlocks()
	info.Head = 3
	page, err := msglog.History(&r.store, info.View, 0, 0, 0, false)
	if err != nil {
		t.Fatal(err)
	}
	checkEqual(t, "start", page.Start, 1)
	checkEqual(t, "count", page.Count, 3)
	checkEqual(t, "more", page.More, false)
}

func TestHistoryPageFitsIntoAFrame(t *testing.T) {
	r := newReplica()
	r.must(1000, fromLeader(policies(1, bigMessages())), fromEdge(laneAt{edge: 1, generation: 1, first: 1}, lease("e", 5000)))
	for i := range uint64(60) {
		r.must(1000, fromEdge(laneAt{edge: 1, generation: 1, first: 2 + i}, publish("a", "u", fmt.Sprint(i), strings.Repeat("x", 30<<10))))
	}
	info, _ := r.Info("a")
	for _, reverse := range []bool{false, true} {
		page, err := msglog.History(&r.store, info.View, 0, 1<<30, 1<<30, reverse)
		if err != nil {
			t.Fatalf("reverse=%t: %v", reverse, err)
		}
		if len(page.Records) > protocol.MaxServerFrame {
			t.Errorf("reverse=%t: got %d bytes, want at most %d", reverse, len(page.Records), protocol.MaxServerFrame)
		}
		if page.Count < 30 {
			t.Errorf("reverse=%t: got %d records, want at least 30", reverse, page.Count)
		}
		checkEqual(t, fmt.Sprintf("reverse=%t: more", reverse), page.More, true)
	}
}
