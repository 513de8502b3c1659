package room_test

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Later versions must be able to read the log and the store. If this test fails, the change needs a new entry format,
// or a reader for both formats.
func TestFormatOnDisk(t *testing.T) {
	entry := room.AppendEntry(nil, 1000, append(
		fromLeader(policies(1, &rpc.Policy{Pattern: "*", PublishRate: 1, PublishBurst: 2})),
		fromEdge(laneAt{edge: 7, generation: 1, first: 1}, lease("edge", 5000), publish("a", "u", "k1", "one"), publish("a", "u", "k2", "two"), publish("a", "u", "k3", "held"),
			presence(&rpc.RoomPresence{Room: "b", Sessions: 2, Users: []*rpc.UserPresence{{User: "u", Name: "U", Sessions: 2}}}))...))
	r := newReplica()
	if _, err := r.applyEntry(entry); err != nil {
		t.Fatal(err)
	}
	moderation := room.AppendEntry(nil, 1001, fromEdge(laneAt{edge: 7, generation: 1, first: 6},
		moderate(&rpc.Moderate{Room: "a", Actor: "m", Name: "M", Rank: 1, Action: "retract", Seq: 1, Reason: "rude"}),
		moderate(&rpc.Moderate{Room: "a", Actor: "m", Rank: 1, Action: "mute", User: "u", DurationMs: 5000, Reason: "rude"}),
		moderate(&rpc.Moderate{Room: "a", Actor: "m", Rank: 1, Action: "ban", User: "u"}),
		moderate(&rpc.Moderate{Room: "c", Actor: "m", Rank: 1, Action: "slow", DurationMs: 5000})))
	if _, err := r.applyEntry(moderation); err != nil {
		t.Fatal(err)
	}
	checkFormat(t, r, "testdata/format.golden", entry, moderation)
}

// At level 2, shards with webhooks store more.
func TestFormatOfWebhooks(t *testing.T) {
	r := newReplica()
	entries := [][]byte{
		room.AppendEntry(nil, 1000, fromLeader(raiseLevel(2), webhooks(1, &rpc.Webhook{Name: "w", Url: "https://w", Events: eventsOfLevel2}))),
		room.AppendEntry(nil, 1001, fromEdge(laneAt{edge: 7, generation: 1, first: 1}, lease("edge", 5000), publish("a", "u", "k1", "one"),
			presence(&rpc.RoomPresence{Room: "a", Sessions: 1, Users: []*rpc.UserPresence{{User: "u", Name: "U", Sessions: 1}}}),
			moderate(&rpc.Moderate{Room: "a", Actor: "m", Rank: 1, Action: "mute", User: "u", DurationMs: 5000, Reason: "rude"}))),
		room.AppendEntry(nil, 1002, append(fromEdge(laneAt{edge: 7, generation: 1, first: 5}, presence(&rpc.RoomPresence{Room: "a"})),
			fromLeader(delivered(&rpc.EventsCursor{Webhook: "w", Queue: room.QueueOf("a"), Cursor: 1}))...)),
	}
	for _, entry := range entries {
		if _, err := r.applyEntry(entry); err != nil {
			t.Fatal(err)
		}
	}
	checkFormat(t, r, "testdata/format_webhooks.golden", entries...)
}

// At level 3, the records of rooms sum up their blocks.
func TestFormatOfExtents(t *testing.T) {
	r := newReplica()
	entry := room.AppendEntry(nil, 1000, append(
		fromLeader(raiseLevel(3), policies(1, &rpc.Policy{Pattern: "*", RetainMessages: 1})),
		fromEdge(laneAt{edge: 7, generation: 1, first: 1}, lease("edge", 5000), publish("a", "u", "k1", "one"), publish("a", "u", "k2", "two"))...))
	if _, err := r.applyEntry(entry); err != nil {
		t.Fatal(err)
	}
	checkFormat(t, r, "testdata/format_extents.golden", entry)
}

// At level 5, messages may be replies, and rooms may be cleared.
func TestFormatOfRepliesAndClearings(t *testing.T) {
	r := newReplica()
	reply := rpc.EncodePublish("a", 0, &rpc.PublishContent{User: "v", Key: []byte("k"), Text: []byte("two"), ReplyTo: 1})
	entries := [][]byte{
		room.AppendEntry(nil, 1000, fromLeader(raiseLevel(5), webhooks(1, &rpc.Webhook{Name: "w", Url: "https://w"}))),
		room.AppendEntry(nil, 1001, fromEdge(laneAt{edge: 7, generation: 1, first: 1}, lease("edge", 5000), publish("a", "u", "k", "one"), reply)),
		room.AppendEntry(nil, 1002, fromLeader(moderate(&rpc.Moderate{Room: "a", Actor: "m", Rank: 1, Action: "clear", Reason: "raid"}))),
	}
	for _, entry := range entries {
		if _, err := r.applyEntry(entry); err != nil {
			t.Fatal(err)
		}
	}
	checkFormat(t, r, "testdata/format_clear.golden", entries...)
}

func checkFormat(t *testing.T, r *replica, golden string, entries ...[]byte) {
	t.Helper()
	var got strings.Builder
	for _, entry := range entries {
		fmt.Fprintf(&got, "entry\n  %x\n", entry)
	}
	_ = r.store.Scan([]byte{0}, []byte{0xff}, false, func(k, v []byte) bool {
		fmt.Fprintf(&got, "%q\n  %x\n", k, v)
		return true
	})
	if *update {
		if err := os.WriteFile(golden, []byte(got.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(golden)
	if err != nil {
		t.Fatal(err)
	}
	if got.String() != string(want) {
		t.Error(firstDifference(string(want), got.String()))
	}
}
