package room_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/core/room/outbox"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// followed returns a replica with a webhook that wants all events, and a lane.
func followed() *replica {
	r := newReplica()
	policy := bigRate()
	policy.MessageBytes = protocol.MaxMessage
	r.must(1000, fromLeader(raiseLevel(2), webhooks(1, &rpc.Webhook{Name: "w", Events: eventsOfLevel2}), policies(1, policy)))
	r.must(1000, fromEdge(laneAt{edge: 1, generation: 1, first: 1}, lease("e", 5000)))
	return r
}

func TestBatchesHaveALimit(t *testing.T) {
	for _, c := range []struct {
		messages, size int
		want           string // the number of events in each batch, and how many references it completes
	}{
		{250, 1, "100+0 100+0 51+2"},
		{1050, 1, strings.Repeat("100+0 ", 10) + "50+1"}, // the message after them is not read yet
		{99, 1, "100+2"},
		{20, 30_000, "8+0 8+0 4+1"},
	} {
		r := followed()
		var commands [][]byte
		for i := range c.messages {
			commands = append(commands, publish("a", "u", fmt.Sprint(i), strings.Repeat("x", c.size)))
		}
		first := r.must(1000, fromEdge(laneAt{edge: 1, generation: 1, first: 2}, commands...)).Blocks[0]
		r.must(1000, fromEdge(laneAt{edge: 1, generation: 1, first: uint64(2 + c.messages)}, publish("a", "u", "last", "x")))
		w, after := r.Webhook("w", room.QueueOf("a"))
		batches, passed, err := outbox.Events(&r.store, 1, w, room.QueueOf("a"), after, outbox.Retention{})
		if err != nil || passed > after+2 {
			t.Fatalf("%v, passed %d after %d", err, passed, after)
		}
		got, seq := "", first.First
		for _, b := range batches {
			got += fmt.Sprintf("%d+%d ", len(b.Events), b.Cursor-after)
			if proto.Size(b) > 257<<10 {
				t.Errorf("a batch has %d bytes", proto.Size(b))
			}
			for _, x := range b.Events {
				if x.Seq != seq {
					t.Fatalf("event %v, want seq %d", x, seq)
				}
				seq++
			}
		}
		got = strings.TrimSpace(got)
		if got != c.want {
			t.Errorf("%d messages of %d bytes: %s, want %s", c.messages, c.size, got, c.want)
		}
	}
}

// Events before a damaged record are delivered. Then the reader gets an error, and skips nothing.
func TestDamagedEventIsNotSkipped(t *testing.T) {
	r := followed()
	for i := range 3 {
		r.must(1000, fromEdge(laneAt{edge: 1, generation: 1, first: uint64(2 + i)}, publish("a", "u", fmt.Sprint(i), "hi")))
	}
	keys := r.blockKeys()
	value, _, _ := r.store.Get(keys[1])
	value[len(value)-1] ^= 1
	r.store.Set(keys[1], value)

	queue := room.QueueOf("a")
	w, after := r.Webhook("w", queue)
	batches, passed, err := outbox.Events(&r.store, 1, w, queue, after, outbox.Retention{})
	if err != nil || len(batches) != 1 || len(batches[0].Events) != 1 || passed != after+1 || batches[0].Cursor != passed {
		t.Fatalf("%v, passed %d after %d: %v", batches, passed, after, err)
	}
	batches, passed, err = outbox.Events(&r.store, 1, w, queue, passed, outbox.Retention{})
	if !errors.Is(err, protocol.Errorf(protocol.Corrupt, "")) || len(batches) > 0 || passed != after+1 {
		t.Errorf("%v, passed %d after %d: %v", batches, passed, after, err)
	}
}

func TestEventsOfARoomAreReadInOneScan(t *testing.T) {
	scans := func(blocks int) int {
		r, queue := followed(), room.QueueOf("a")
		for i := range blocks {
			r.must(1000, fromEdge(laneAt{edge: 1, generation: 1, first: uint64(2 + i)}, publish("a", "u", fmt.Sprint(i), "x")))
		}
		w, after := r.Webhook("w", queue)
		store := &countingReader{Reader: &r.store}
		batches, _, err := outbox.Events(store, 1, w, queue, after, outbox.Retention{})
		if err != nil || len(batches[0].Events) != blocks {
			t.Fatal(batches, err)
		}
		return store.scans
	}
	if one, many := scans(1), scans(100); many != one {
		t.Errorf("%d scans for 100 blocks, and %d for one", many, one)
	}
}

func TestRecentEventsLeaveMemoryWithARetraction(t *testing.T) {
	r, queue := followed(), room.QueueOf("a")
	w, after := r.Webhook("w", queue)
	r.must(1000, fromEdge(laneAt{edge: 1, generation: 1, first: 2}, publish("a", "u", "1", "secret")))
	tail := r.EventTail(queue, after)
	if batches, passed, err := tail.Events(w, outbox.Retention{}); !tail.InMemory || err != nil || passed != after+1 || batches[0].Events[0].Seq != 1 {
		t.Fatal(tail.InMemory, batches, passed, err)
	}
	r.must(1000, fromEdge(laneAt{edge: 1, generation: 1, first: 3}, moderate(&rpc.Moderate{Room: "a", Actor: "m", Rank: 1, Action: "retract", Seq: 1})))
	r.must(1000, fromEdge(laneAt{edge: 1, generation: 1, first: 4}, publish("a", "u", "2", "x")))
	for read, want := range []bool{false, false, true, true} {
		if got := r.EventTail(queue, after+uint64(read)).InMemory; got != want {
			t.Errorf("after %d records: in memory %t", read, got)
		}
	}
}
