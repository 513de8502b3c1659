package room_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/core/room/msglog"
	"github.com/barrage-im/barrage/core/room/outbox"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

const hourMS = 3_600_000

func replayLast(webhook string, lastMS uint64) []byte {
	return encode(&rpc.Command{Op: &rpc.Command_ReplayEvents{ReplayEvents: &rpc.ReplayEvents{Webhook: webhook, LastMs: lastMS, Actor: "olga"}}})
}

// hookedWith returns a replica with the webhook w for messages. Its rooms keep one message, so only events keep more.
func hookedWith(keepBytes, replayMS uint64) *replica {
	r, policy := newReplica(), bigRate()
	policy.RetainMessages = 1
	w := &rpc.Webhook{Name: "w", Events: []string{rpc.EventMessagePublished}, KeepBytes: keepBytes, ReplayMs: replayMS}
	r.must(1000, fromLeader(raiseLevel(2), webhooks(1, w), policies(1, policy)))
	return r
}

// sayAt publishes a message.
func (r *replica) sayAt(now int64, name, text string) *room.Effects {
	return r.must(now, fromEdge(laneAt{edge: 1, generation: r.index, first: 1}, lease("e", 5000), publish(name, "u", fmt.Sprint(r.index), text)))
}

// receipt returns the entry's batch which says that the webhook w has received a room's queue.
func (r *replica) receipt(t *testing.T, name string) []byte {
	t.Helper()
	queue := room.QueueOf(name)
	w, at := r.Webhook("w", queue)
	_, passed, err := outbox.Events(&r.store, 1, w, queue, at, outbox.Retention{})
	if err != nil {
		t.Fatal(err)
	}
	return fromLeader(delivered(&rpc.EventsCursor{Webhook: "w", Queue: queue, Cursor: passed, Replays: r.Replays("w")}))
}

func (r *replica) reload(t *testing.T) {
	t.Helper()
	if err := r.Load(&r.store); err != nil {
		t.Fatal(err)
	}
	if err := r.Check(&r.store); err != nil {
		t.Fatal(err)
	}
}

func TestReplayBringsTheSameEvents(t *testing.T) {
	r := hookedWith(0, hourMS)
	for _, now := range []int64{10_000, 20_000, 30_000} {
		r.sayAt(now, "a", fmt.Sprint("at ", now))
	}
	events := strings.SplitAfter(r.events("w"), "\n")
	for _, c := range []struct {
		name     string
		now      int64
		last     uint64
		from     int // index of the first event
		since    int64
		complete bool
	}{
		{"a part", 600_000, 580_000, 1, 20_000, true},
		{"from before the webhook", 600_000, hourMS, 0, 1000, false},
		{"some are too old", hourMS + 25_000, 2 * hourMS, 2, 20_001, false},
		{"all are too old", 2 * hourMS, 2 * hourMS, 3, 30_001, false},
	} {
		receipt := r.receipt(t, "a")
		r.must(c.now, receipt)
		if got := r.events("w"); got != "" {
			t.Fatalf("%s: before the replay: %s", c.name, got)
		}
		r.reload(t)
		res := r.must(c.now, fromLeader(replayLast("w", c.last))).EdgeBatches[0].Results[0]
		r.reload(t)
		r.must(c.now, receipt, fromLeader(replayLast("w", 1))) // neither a late cursor nor a shorter replay undoes it
		if got, want := r.events("w"), strings.Join(events[c.from:], ""); got != want || res.TimeMs != c.since || (res.Seq == 1) != c.complete {
			t.Errorf("%s: %v\ngot  %s\nwant %s", c.name, res, got, want)
		}
	}
	if res := r.must(0, fromLeader(replayLast("other", 1))).EdgeBatches[0].Results[0]; protocol.Code(res.Code) != protocol.NotFound {
		t.Errorf("an unknown webhook: %v", res)
	}
	if room.Known(replayLast("w", 1)) {
		t.Error("edges may ask for a replay")
	}
}

func TestDeliveredEventsDoNotDisplaceOthers(t *testing.T) {
	r := hookedWith(0, hourMS)
	r.SetEventLimit(2000)
	r.sayAt(2000, "live", "the oldest, and not delivered")
	want := r.events("w")
	for range 20 {
		r.sayAt(3000, "a", "delivered")
		r.must(3000, r.receipt(t, "a"))
	}
	if got := r.events("w"); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if res := r.must(4000, fromLeader(replayLast("w", 1500))).EdgeBatches[0].Results[0]; res.Seq == 1 {
		t.Errorf("more than the limit was kept: %v", res)
	}
}

func TestReplayAtTheLimitLeavesSpaceForNewEvents(t *testing.T) {
	r := hookedWith(0, hourMS)
	r.SetEventLimit(20_000)
	for i := range int64(200) {
		r.sayAt(2000+i, "a", "delivered")
		r.must(2000+i, r.receipt(t, "a"))
	}
	r.must(3000, fromLeader(replayLast("w", hourMS)))
	for range 10 {
		if lost := r.sayAt(3000, "a", "new").EventsOverflowed; lost > 0 {
			t.Fatalf("a new message has displaced %d replayed events", lost)
		}
	}
}

// TestWebhookDownForAnHour publishes a message in every second of an hour of the shard's time. Publishers get the same
// answers as with a receiver that takes everything. Afterwards, each message is an event or is named by events.lost.
func TestWebhookDownForAnHour(t *testing.T) {
	need.Tier(t, need.Slow)
	const messages, size = 3600, 1000
	const counted = size + 256 + 32 // at most: with its reference, and the rest of its record
	text := strings.Repeat("x", size)
	for _, keep := range []uint64{8 << 20, 2 << 20} {
		down, up := hookedWith(keep, 0), hookedWith(keep, 0)
		for i := range int64(messages) {
			now := 2000 + 1000*i
			if got, want := describe(down.sayAt(now, "a", text)), describe(up.sayAt(now, "a", text)); got != want {
				t.Fatalf("got %.200s, want %.200s", got, want)
			}
			up.must(now, up.receipt(t, "a"))
		}
		down.reload(t)
		events, err := down.follow("w", room.QueueOf("a"))
		if err != nil || len(events) == 0 {
			t.Fatalf("%d events: %v", len(events), err)
		}
		lost := uint64(0)
		if x := events[0]; x.Type == rpc.EventLost {
			lost, events = x.Last-x.Seq+1, events[1:]
		}
		for i, x := range events {
			if x.Seq != lost+uint64(i)+1 || decodeMessage(x.Message).Text != text {
				t.Fatalf("event %d after %d lost ones: %.100s", i, lost, describeEvent(x))
			}
		}
		kept := uint64(len(events))
		t.Logf("%d MiB configured: %d messages of %d B, %d delivered afterwards, %d named by events.lost", keep>>20, messages, size, kept, lost)
		if kept+lost != messages || kept < min(messages, keep/counted) || kept*size > keep {
			t.Error("that does not fit the configured bytes")
		}
	}
}

func TestErasureFindsPinnedBlocks(t *testing.T) {
	r := hookedWith(0, hourMS)
	r.must(2000, fromEdge(laneAt{edge: 2, generation: 1, first: 1}, lease("e", 5000), publish("a", "eve", "k", "private")))
	r.sayAt(600_000, "a", "this one pushes it out of the history")
	info, _ := r.Info("a")
	if info.First != 2 || !strings.Contains(r.events("w"), "private") {
		t.Fatalf("the history begins at %d, and the events are %s", info.First, r.events("w"))
	}
	if found, err := msglog.Wrote(&r.store, info.View, "eve", nil); !found || err != nil {
		t.Errorf("found: %v, %v", found, err)
	}
}

func TestReplayIsIncompleteBeforeAWiderFilter(t *testing.T) {
	r := hookedWith(0, hourMS)
	r.sayAt(10_000, "a", "early")
	want := r.events("w")
	r.must(11_000, r.receipt(t, "a"))
	r.must(20_000, fromLeader(raiseLevel(3), webhooks(2, &rpc.Webhook{Name: "w", Events: []string{rpc.EventMessagePublished}, ReplayMs: hourMS})))
	r.must(30_000, fromLeader(webhooks(3, &rpc.Webhook{Name: "w", Events: eventsOfLevel2, ReplayMs: hourMS})))
	r.reload(t)
	res := r.must(40_000, fromLeader(replayLast("w", 35_000))).EdgeBatches[0].Results[0]
	if got := r.events("w"); got != want || res.TimeMs != 30_000 || res.Seq == 1 {
		t.Errorf("%v\ngot  %s\nwant %s", res, got, want)
	}
}

func TestReplayFollowsRetention(t *testing.T) {
	for name, kind := range map[string]string{"live": "", "mod:live": protocol.KindHeld} {
		s := siteAt(t, rpc.LevelModeration, &rpc.Policy{Pattern: "live", RetainAgeMs: 3000})
		w := &rpc.Webhook{Name: "w", Events: []string{rpc.EventMessagePublished, rpc.EventMessageHeld}, ReplayMs: hourMS}
		s.lead(protocol.OK, webhooks(1, w))
		say := func(text string) {
			s.fromEdge(rpc.EncodePublish(name, 0, &rpc.PublishContent{User: "u", Name: "N", Key: []byte(text), Kind: []byte(kind), Text: []byte(text), Data: []byte("D")}))
		}
		check := func(when string, r *replica, want string) {
			t.Helper()
			events, err := r.follow("w", room.QueueOf(name))
			got := ""
			for _, x := range events {
				m := decodeMessage(x.Message)
				got += x.Name + m.Name + string(m.Data) + m.Text + m.Gone + " "
			}
			if got != want || err != nil {
				t.Errorf("%s, %s: got %q, %v, want %q", name, when, got, err, want)
			}
		}
		say("delivered")
		s.must(s.now, s.receipt(t, name))
		say("waiting")
		s.lead(protocol.OK, replayLast("w", hourMS))
		check("in the history", s.replica, "NNDdelivered NNDwaiting ")

		const want = "expired NNDwaiting "
		s.wait(120_000)
		check("after its retention", s.replica, want)
		s.lead(protocol.OK, webhooks(2, w))
		s.lead(protocol.OK, replayLast("w", hourMS))
		s.verify()
		check("after a second replay and a restart", s.replica, want)
		check("after a restore", restored(t, s.replica, 5000), want)
		_, child := s.splitOff("*")
		check("after a split", child, want)
	}
}
