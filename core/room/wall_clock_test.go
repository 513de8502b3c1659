package room_test

import (
	"testing"
	"time"

	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/core/room/msglog"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A shard whose time has followed a clock that was a day ahead stays ahead. People must still see the correct
// wall-clock time, and durations must be correct.
func TestTimestampsUseWallClock(t *testing.T) {
	const (
		today    = int64(1_800_000_000_000)
		ahead    = 24 * 3600 * 1000
		tomorrow = today + ahead
		minute   = int64(60_000)
	)
	r := newReplica()
	mute := &rpc.Moderate{Room: "a", Actor: "m", Rank: 1, Action: "mute", User: "v", DurationMs: uint64(10 * minute)}
	before := r.must(tomorrow, fromEdge(laneAt{edge: 1, generation: 1, first: 1}, lease("e", 60_000), publish("a", "u", "k1", "one")))
	if got := before.EdgeBatches[0].Results[1].TimeMs; got != tomorrow {
		t.Fatalf("an entry without a wall-clock time has the time %s", time.UnixMilli(got).UTC())
	}
	if page, err := msglog.History(&r.store, info(t, r, "a").View, 0, 0, 0, false); err != nil || protocol.RecordTime(page.Records) != tomorrow {
		t.Errorf("its message has another time: %v", err)
	}

	after := r.must(tomorrow+1, wallTime(today), fromEdge(laneAt{edge: 1, generation: 1, first: 3}, publish("a", "u", "k2", "two"), moderate(mute), publish("a", "u", "k1", "one")))
	results := after.EdgeBatches[0].Results
	checkEqual(t, "time of the new message", results[0].TimeMs, today)
	checkEqual(t, "time of the mute", results[1].TimeMs, today)
	checkEqual(t, "time of the retried message", results[2].TimeMs, tomorrow)
	checkEqual(t, "the retry is a duplicate", results[2].Duplicate, true)
	if got := protocol.RecordTime(after.Blocks[0].Records); got != today {
		t.Errorf("the message has the time %s", time.UnixMilli(got).UTC())
	}
	if after.Time != tomorrow+1 {
		t.Errorf("the shard's time is %d", after.Time)
	}
	if got := r.Moderation("a").Whole().Sanctions[0].UntilMs; got != today+10*minute {
		t.Errorf("the mute ends at %s", time.UnixMilli(got).UTC())
	}
	if log := r.Audit(0, 0); log[0].TimeMs != today {
		t.Errorf("the audit log has the time %s", time.UnixMilli(log[0].TimeMs).UTC())
	}
	if i := info(t, r, "a"); i.ActiveMS != today {
		t.Errorf("the room was active at %s", time.UnixMilli(i.ActiveMS).UTC())
	}

	// The wall clock goes back by an hour, and a replica is loaded from the store.
	loaded := &replica{Shard: room.New(1), store: *r.store.Clone(), index: r.index}
	if err := loaded.Load(&loaded.store); err != nil {
		t.Fatal(err)
	}
	for _, r := range []*replica{r, loaded} {
		speak := func(after int64, key string) *rpc.Result {
			t.Helper()
			at := tomorrow + 1 + after
			e := r.must(at, wallTime(today+after-60*minute), fromEdge(laneAt{edge: 1, generation: uint64(2 + after), first: 1}, lease("e", 600_000), publish("a", "v", key, "may I?")))
			return e.EdgeBatches[0].Results[1]
		}
		if got := speak(10*minute-1, "k3"); protocol.Code(got.Code) != protocol.Muted || got.RetryAfterMs != 1 {
			t.Errorf("1 ms before the mute ends: %v", got)
		}
		if got := speak(10*minute, "k4"); got.Code != 0 || got.TimeMs != today-50*minute {
			t.Errorf("when the mute has ended: %v", got)
		}
	}
	if key := r.store.Diff(&loaded.store); key != nil {
		t.Errorf("replicas differ at %q", key)
	}
}

func info(t *testing.T, r *replica, name string) room.Info {
	t.Helper()
	i, ok := r.Info(name)
	if !ok {
		t.Fatalf("room %s does not exist", name)
	}
	return i
}
