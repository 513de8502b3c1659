package room_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// restoredSide restores one side of a split from the state before it, as a shard whose log is shifted by some indexes.
func restoredSide(before *replica, split *rpc.Cut, shard uint32, by int64) (*replica, error) {
	r := &replica{Shard: room.New(shard), index: before.index + uint64(by)}
	x := &room.Restore{ID: shard, Store: &r.store, Index: r.index, OldIndex: before.index, LastSplit: split}
	each := func(visit func(key, value []byte) error) error { return machine.All(&before.store, visit) }
	return r, errors.Join(room.DivideStream(split, shard, each, x.AddHistory), x.Finish(nil, nil), r.Load(&r.store), r.Check(&r.store))
}

// A room is the same whether a backup is divided while it is restored, or is restored whole.
func TestRestoreDividesEventsAndReviewItems(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		g := &generator{t: t, lanes: map[uint64]*laneModel{}, dense: rapid.Bool().Draw(t, "dense")}
		before := newReplica()
		before.must(0, fromLeader(raiseLevel(rpc.Level), webhooks(1, &rpc.Webhook{Name: "a", Events: rpc.EventTypes()})))
		for n := range uint64(rapid.IntRange(1, 30).Draw(t, "entries")) {
			e, err := before.applyEntry(g.entry())
			if err != nil {
				t.Fatal(err)
			}
			g.learn(e)
			before.must(g.time, fromEdge(laneAt{edge: 9, generation: n + 1, first: 1}, leaseAfter(0), decoration(g, before, n+1)))
		}
		whole, err := restoredSide(before, splitOf(7, true).Cut, 1, 5000) // this split moves nothing
		if err != nil {
			t.Fatal(err)
		}
		split := splitOf(7, true, rapid.SliceOfN(rapid.SampledFrom([]string{"a", "b", "c", "*"}), 1, 2).Draw(t, "patterns")...).Cut
		for _, shard := range []uint32{split.From, split.To} {
			side, err := restoredSide(before, split, shard, 5000)
			if err != nil {
				t.Fatal(err)
			}
			if counted, stored := side.ReviewBytes(); counted != stored {
				t.Fatalf("shard %d counts review items of %d bytes as %d", shard, stored, counted)
			}
			for _, name := range roomNames {
				want := newReplica()
				if split.Moves(name) == (shard == split.To) {
					want = whole
				}
				// Events from the restore itself, such as of members who leave, have ids of their own shard.
				got, all := side.about(name, false), want.about(name, false)
				if got != all {
					t.Fatalf("shard %d has of room %s\n%s\nwant\n%s", shard, name, got, all)
				}
			}
		}
	})
}

// A restore may shift the numbers of events down. Receivers drop an event whose id they have seen.
func TestDividedBackupKeepsOldEventIDsAndGivesNewOnesItsOwn(t *testing.T) {
	const quiet = "quiet"
	if room.QueueOf(quiet) == room.QueueOf("live") {
		t.Fatal("the rooms must have different queues")
	}
	for _, by := range []int64{5000, -5000} {
		s := newReplica()
		s.index = 1 << 20
		s.must(0, fromLeader(raiseLevel(rpc.Level), webhooks(1, &rpc.Webhook{Name: "w", Events: []string{rpc.EventMessagePublished}})))
		s.must(0, fromEdge(laneAt{edge: 1, generation: 1, first: 1}, leaseAfter(0), publish("live", "ann", "k", "old")))
		old, _ := s.follow("w", room.QueueOf("live"))

		child, err := restoredSide(s, splitOf(1, true, "*").Cut, 2, by)
		if err != nil {
			t.Fatal(err)
		}
		child.must(0, fromEdge(laneAt{edge: 2, generation: 1, first: 1}, leaseAfter(1), publish("live", "ann", "k2", "new"), publish(quiet, "ann", "k", "new")))

		live, _ := child.follow("w", room.QueueOf("live"))
		other, _ := child.follow("w", room.QueueOf(quiet))
		gotCounts := [3]int{len(old), len(live), len(other)}
		if want := [3]int{1, 2, 1}; gotCounts != want {
			t.Fatalf("shifted by %d: got %v events before the restore, in live and in quiet; want %v", by, gotCounts, want)
		}

		checkEqual(t, fmt.Sprintf("shifted by %d, id of the inherited event", by), live[0].Id, old[0].Id)
		for _, id := range []string{live[1].Id, other[0].Id} {
			shard, _, _ := strings.Cut(id, "-")
			checkEqual(t, fmt.Sprintf("shifted by %d, shard in the new id %s", by, id), shard, "2")
		}
	}
}
