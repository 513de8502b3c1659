package room_test

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/barrage-im/barrage/core/room/msglog"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestHistoryByTimeMatchesAList(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := newChat(rapid.Uint32Range(1, rpc.Level).Draw(t, "level"))
		c.must(c.now, fromLeader(policies(2, &rpc.Policy{Pattern: "*", RetainMessages: rapid.Uint32Range(0, 30).Draw(t, "retained")})))
		times := []int64{0} // by seq
		for range rapid.IntRange(1, 20).Draw(t, "blocks") {
			c.now += rapid.SampledFrom([]int64{-1, 0, 5, pastKeyWindow}).Draw(t, "passes")
			n := rapid.IntRange(1, 4).Draw(t, "messages")
			c.fill("a", 1, n)
			for range n {
				times = append(times, c.now)
			}
		}
		info, _ := c.Info("a")
		q := msglog.TimeQuery{
			TimeMS:  uint64(rapid.SampledFrom(times[1:]).Draw(t, "time") + rapid.Int64Range(-1, 1).Draw(t, "offset")),
			Earlier: rapid.Uint32Range(0, 5).Draw(t, "earlier"), Reverse: rapid.Bool().Draw(t, "reverse"), Limit: 3,
		}
		at := info.First
		for at <= info.Head && uint64(times[at]) < q.TimeMS {
			at++
		}
		from := max(int(at)-int(q.Earlier), int(info.First))
		end := min(from+q.Limit, int(info.Head)+1)
		more := end <= int(info.Head)
		if q.Reverse {
			from, end = max(int(at)-q.Limit, int(info.First)), int(at)
			more = from > int(info.First)
		}
		page, seq, err := msglog.HistoryAt(&c.store, info.View, q)
		if err != nil || seq != at || int(page.Start) != from || int(page.Count) != end-from || page.More != more || checkPage(page) != nil {
			t.Fatalf("seq %d, %+v, %v; want seq %d, and %d … %d", seq, page, err, at, from, end-1)
		}
	})
}

func TestSearchByTimeReadsFewBlocks(t *testing.T) {
	c := newChat(rpc.Level)
	c.fill("a", 4000, 1)
	store := &countingReader{Reader: &c.store}
	if _, seq, err := msglog.HistoryAt(store, info(t, c.replica, "a").View, msglog.TimeQuery{TimeMS: 1235, Limit: 1}); err != nil || seq != 1234 || store.bytes > 16*100 {
		t.Errorf("found message %d with %d bytes: %v", seq, store.bytes, err)
	}
}

func TestSearchByTimeSurvivesTrimming(t *testing.T) {
	c := newChat(rpc.Level)
	c.fill("a", 10, 1)
	c.wait(pastKeyWindow)
	before := info(t, c.replica, "a")
	for version, want := range []string{"7:u:text 8:u:text 9:u:text 10:u:text", ""} {
		c.must(c.now, fromLeader(policies(uint64(version)+2, &rpc.Policy{Pattern: "*", RetainMessages: 5})))
		c.fill("a", 1, 1+10*version)
		if page, _, err := msglog.HistoryAt(&c.store, before.View, msglog.TimeQuery{TimeMS: 1}); err != nil || describeRecords(page.Records) != want {
			t.Errorf("%s, %v; want %s", describeRecords(page.Records), err, want)
		}
	}
	c.wait(10 * 24 * hourMS)
	if _, _, err := msglog.HistoryAt(&c.store, before.View, msglog.TimeQuery{TimeMS: 1}); err == nil || err.Code != protocol.NotFound {
		t.Errorf("after the room was dropped: %v", err)
	}
}
