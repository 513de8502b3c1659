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
	r.must(begin, section(0, 0, 1, policies(1, &rpc.Policy{Pattern: "*", RetainMessages: 4})))
	r.must(begin, section(1, 1, 1, lease("e", 1<<30), publish("b", "u", "only", "text")))
	for i := range int64(4) {
		r.must(begin+i*minute, section(1, 1, uint64(3+2*i),
			publish("a", "u", fmt.Sprint("k", 2*i+1), "text"), publish("a", "u", fmt.Sprint("k", 2*i+2), "text")))
	}
	r.must(begin+10*minute, section(0, 0, 1, tick())) // sweeps what is neither history nor remembered as a key
	full, _ := r.Info("a")
	young, _ := r.Info("b")
	if full.First != 5 || full.Head != 8 || young.Head != 1 {
		t.Fatalf("the histories are %d to %d and %d to %d; want 5 to 8 and 1 to 1", full.First, full.Head, young.First, young.Head)
	}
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
	r.must(now, section(0, 0, 1, policies(1, &rpc.Policy{Pattern: "*", RetainMessages: 1e6, RetainBytes: 1 << 30, MessageBytes: protocol.MaxMessage, PublishBurst: 1e5})))
	r.must(now, section(1, 1, 1, lease("e", 1<<30)))
	text := strings.Repeat("x", protocol.MaxMessage)
	blocks := msglog.MaxSearched/protocol.MaxMessage + 2
	for i := range blocks {
		r.must(now+int64(i), section(1, 1, uint64(2+i), publish("a", "u", fmt.Sprint(i), text)))
	}
	info, _ := r.Info("a")
	found, err := msglog.FindKeys(&r.store, info.View, []msglog.SoughtKey{{User: "u", Key: "0", SinceMS: now - 1}, {User: "u", Key: fmt.Sprint(blocks - 1), SinceMS: now - 1}})
	if err != nil {
		t.Fatal(err)
	}
	if !found[0].Lost || found[0].Seq != 0 || found[1].Seq != uint64(blocks) {
		t.Errorf("found %+v; want the first message to be out of reach, and the last one found", found)
	}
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
			r.must(old, section(0, 0, 0, raiseLevel(c.level)))
		}
		r.must(old, section(0, 0, 0, policies(1, &rpc.Policy{Pattern: "*", IdleMs: 48 * hourMS})))
		r.sayAt(old, "a", "text")
		r.must(now, section(0, 0, 0, tick()))
		if c.newer {
			r.sayAt(now, "a", "text")
		}
		r.reload(t)
		info, _ := r.Info("a")
		found, err := msglog.FindKeys(&r.store, info.View, []msglog.SoughtKey{{User: "u", Key: "job", SinceMS: c.since}})
		if err != nil || info.First != 2 || found[0] != (msglog.FoundKey{Lost: c.lost}) {
			t.Errorf("%s: the history begins at %d; found %+v, %v; want Lost to be %v", c.name, info.First, found, err, c.lost)
		}
	}
}
