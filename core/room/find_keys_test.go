package room_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/core/room/msglog"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// TestKeysAreFoundInTheHistory searches a room that has kept its newest four messages, one a
// minute, two in each block.
func TestKeysAreFoundInTheHistory(t *testing.T) {
	const minute, day = 60_000, 24 * 60 * 60_000
	begin := int64(10 * day)
	r := newReplica()
	r.must(begin, fromLeader(policies(1, &rpc.Policy{Pattern: "*", RetainMessages: 4})))
	r.must(begin, fromEdge(laneAt{edge: 1, generation: 1, first: 1}, lease("e", 1<<30), publish("b", "u", "only", "text")))
	for i := range int64(4) {
		r.must(begin+i*minute, fromEdge(laneAt{edge: 1, generation: 1, first: uint64(3 + 2*i)},
			publish("a", "u", fmt.Sprint("k", 2*i+1), "text"), publish("a", "u", fmt.Sprint("k", 2*i+2), "text")))
	}
	r.must(begin+10*minute, fromLeader(tick())) // sweeps what is neither history nor remembered as a key
	full, _ := r.Info("a")
	young, _ := r.Info("b")
	checkEqual(t, "first seq of the full room", full.First, 5)
	checkEqual(t, "head of the full room", full.Head, 8)
	checkEqual(t, "head of the young room", young.Head, 1)

	body := protocol.BodyHash(protocol.AppendBody(nil, "u", "", "", "text", nil))
	for _, c := range []struct {
		name string
		info room.Info
		key  msglog.SoughtKey
		want msglog.FoundKey
	}{
		{"newest", full, msglog.SoughtKey{User: "u", Key: "k8", SinceMS: begin}, msglog.FoundKey{Seq: 8, TimeMS: begin + 3*minute, Body: body}},
		{"oldest", full, msglog.SoughtKey{User: "u", Key: "k5", SinceMS: begin}, msglog.FoundKey{Seq: 5, TimeMS: begin + 2*minute, Body: body}},
		{"another user's", full, msglog.SoughtKey{User: "v", Key: "k8", SinceMS: begin + 3*minute}, msglog.FoundKey{}},
		{"trimmed", full, msglog.SoughtKey{User: "u", Key: "k1", SinceMS: begin}, msglog.FoundKey{Lost: true}},
		{"new", full, msglog.SoughtKey{User: "u", Key: "x", SinceMS: begin + 2*minute}, msglog.FoundKey{}},
		{"new in a room that is younger than the job", young, msglog.SoughtKey{User: "u", Key: "x", SinceMS: begin - minute}, msglog.FoundKey{}},
		{"of an earlier room, perhaps", young, msglog.SoughtKey{User: "u", Key: "x", SinceMS: begin - 2*day}, msglog.FoundKey{Lost: true}},
	} {
		t.Run(c.name, func(t *testing.T) {
			found, err := msglog.FindKeys(&r.store, c.info.View, []msglog.SoughtKey{{User: "u", Key: "absent", SinceMS: begin + 10*minute}, c.key})
			if err != nil {
				t.Fatal(err)
			}
			if found[1] != c.want || found[0] != (msglog.FoundKey{}) {
				t.Errorf("found %+v; want nothing and %+v", found, c.want)
			}
		})
	}
}

// TestSearchForKeysIsBounded gives up in a history that is too long, and says so.
func TestSearchForKeysIsBounded(t *testing.T) {
	r := newReplica()
	const now = 1 << 40
	r.must(now, fromLeader(policies(1, &rpc.Policy{Pattern: "*", RetainMessages: 1e6, RetainBytes: 1 << 30, MessageBytes: protocol.MaxMessage, PublishBurst: 1e5})))
	r.must(now, fromEdge(laneAt{edge: 1, generation: 1, first: 1}, lease("e", 1<<30)))
	text := strings.Repeat("x", protocol.MaxMessage)
	blocks := msglog.MaxSearched/protocol.MaxMessage + 2
	for i := range blocks {
		r.must(now+int64(i), fromEdge(laneAt{edge: 1, generation: 1, first: uint64(2 + i)}, publish("a", "u", fmt.Sprint(i), text)))
	}
	info, _ := r.Info("a")
	found, err := msglog.FindKeys(&r.store, info.View, []msglog.SoughtKey{{User: "u", Key: "0", SinceMS: now - 1}, {User: "u", Key: fmt.Sprint(blocks - 1), SinceMS: now - 1}})
	if err != nil {
		t.Fatal(err)
	}
	checkEqual(t, "the first message, which is out of reach", found[0], msglog.FoundKey{Lost: true})
	checkEqual(t, "seq of the last message", found[1].Seq, uint64(blocks))
}

// TestFindKeysInQuietRoom: yesterday's message is trimmed, and the job was made after it.
func TestFindKeysInQuietRoom(t *testing.T) {
	const old, now = 100 * hourMS, 125 * hourMS
	for _, c := range []struct {
		name  string
		level uint32
		newer bool // whether the history has a message
		since int64
		lost  bool
	}{
		{"before the oldest message", 2, true, now - hourMS, false},
		{"an empty history", 2, false, old + 1, false},
		{"at the time of the trimmed message", 2, true, old, true},
		{"the first release stores no such time", 1, true, now - hourMS, true},
	} {
		r := newReplica()
		if c.level > 1 {
			r.must(old, fromLeader(raiseLevel(c.level)))
		}
		r.must(old, fromLeader(policies(1, &rpc.Policy{Pattern: "*", IdleMs: 48 * hourMS})))
		r.sayAt(old, "a", "text")
		r.must(now, fromLeader(tick()))
		if c.newer {
			r.sayAt(now, "a", "text")
		}
		r.reload(t)
		info, _ := r.Info("a")
		found, err := msglog.FindKeys(&r.store, info.View, []msglog.SoughtKey{{User: "u", Key: "job", SinceMS: c.since}})
		if err != nil {
			t.Fatalf("%s: %v", c.name, err)
		}
		checkEqual(t, c.name+": first seq", info.First, 2)
		checkEqual(t, c.name, found[0], msglog.FoundKey{Lost: c.lost})
	}
}
