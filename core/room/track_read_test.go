package room_test

import (
	"fmt"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// scattered returns positions in no order, below end.
func scattered(end int) func(int) uint32 {
	return func(i int) uint32 { return uint32((i*i*7919 + i*104_729) % 1_000_003 * 7 % end) }
}

func TestThinningIsStable(t *testing.T) {
	s, req := newTrack(t, &rpc.Policy{Track: rpc.TrackOn}), &rpc.TrackRequest{ToMs: 120_000, Max: 1000}
	s.importAll(3000, scattered(120_000), "text")
	before := s.track(req).Comments
	retracted := before[0].Seq
	s.importAll(3100, scattered(120_000), "text")
	s.do(protocol.OK, "mia", rpc.Rank_MODERATOR, &rpc.Moderate{Action: protocol.Retract, Seq: retracted})
	after := s.track(req)
	displaced := slices.DeleteFunc(before, func(old *wire.Message) bool {
		return slices.ContainsFunc(after.Comments, func(m *wire.Message) bool { return m.Seq == old.Seq })
	})
	if len(displaced) < 10 || len(displaced) > 50 || !slices.Equal(after.Removed, []uint64{retracted}) {
		t.Errorf("100 new comments displaced %d, want about a third as many; removed: %v", len(displaced), after.Removed)
	}
}

// A limitedReader fails after it has visited so many keys.
type limitedReader struct {
	machine.Reader
	keys int
}

func (r *limitedReader) Scan(lo, hi []byte, reverse bool, visit func(key, value []byte) bool) error {
	err := r.Reader.Scan(lo, hi, reverse, func(key, value []byte) bool {
		r.keys--
		return r.keys >= 0 && visit(key, value)
	})
	if r.keys < 0 {
		return fmt.Errorf("too many keys from %q", lo)
	}
	return err
}

func TestCatalogReadsOnlyWhatItLacks(t *testing.T) {
	s, catalog := newTrack(t, &rpc.Policy{Track: rpc.TrackOn}), newCatalog()
	s.importAll(1200, func(i int) uint32 { return uint32(i) * 300 }, "text") // three segments
	read := func(keys int, req *rpc.TrackRequest) *rpc.TrackPage {
		info, _ := s.Info("live")
		page, _ := catalog.Read(&limitedReader{&s.store, keys}, info.View, 0, req)
		return page
	}
	all := &rpc.TrackRequest{Max: 50}
	if read(900, all) != nil || !proto.Equal(read(500, all), s.track(all)) {
		t.Fatal("a read does not continue where an interrupted one has stopped")
	}
	later := &rpc.TrackRequest{FromMs: 120_000, Max: 50, UpdatesHead: true}
	later.Known = read(10, later).GetVersion()
	s.comment(protocol.OK, "ann", "new", &wire.Danmaku{AtMs: 5})
	s.do(protocol.OK, "mia", rpc.Rank_MODERATOR, &rpc.Moderate{Action: protocol.Purge, User: "ann"})
	if page := read(3, later); !page.GetUnchanged() || page.GetHead() != 1202 {
		t.Errorf("after changes in another segment: %v", page)
	}
	later.UpdatesHead = false
	later.Known = read(10, later).GetVersion()
	s.importAll(300, func(int) uint32 { return 1 }, "more")
	if page := read(10, later); len(page.GetComments()) == 0 {
		t.Errorf("an edge of 0.3.0 keeps an old head: %v", page)
	}
}

func TestOnlyTheAuthorReadsAShadowedComment(t *testing.T) {
	s := newTrack(t, &rpc.Policy{Track: rpc.TrackOn})
	s.comment(protocol.OK, "eve", "public", &wire.Danmaku{AtMs: 9})
	s.send(protocol.OK, comment("live", "eve", "k", "shadowed", &wire.Danmaku{AtMs: 1}, rpc.VerdictShadow))
	for want, req := range []*rpc.TrackRequest{{Max: 9, User: "ann", Own: true}, {Max: 9, User: "eve"}, {Max: 9, User: "eve", Own: true}} {
		if got := s.track(req).Comments; len(got) != want || slices.ContainsFunc(got, (*wire.Message).GetShadow) {
			t.Errorf("%v: %v", req, got)
		}
	}
}

func TestCommentsBeyondAnUnknownEndDisplaceFew(t *testing.T) {
	const end = 24 * 60_000
	s := newTrack(t, &rpc.Policy{Track: rpc.TrackOn})
	s.importAll(5000, scattered(end), "text")
	s.importAll(990, func(i int) uint32 { return uint32(end + i*170_000) }, "spam")
	page := s.track(&rpc.TrackRequest{Max: 1000, StepMs: 10_000})
	if n := slices.IndexFunc(page.Comments, func(m *wire.Message) bool { return m.Danmaku.AtMs >= end }); n < 740 {
		t.Errorf("%d of 1,000 comments are within the video", n)
	}
}

func TestDurationNeedsItsLevel(t *testing.T) {
	s := &site{replica: newReplica(), t: t, now: 1000}
	s.must(s.now, fromLeader(raiseLevel(rpc.LevelDuration-1)))
	s.configure(protocol.BadArgument, rpc.Rank_MODERATOR, &wire.Configure{Set: &wire.Settings{DurationMs: 1}})
}

func TestErasedCommentsFreeTheQuota(t *testing.T) {
	s := newTrack(t, &rpc.Policy{Track: rpc.TrackOn, QuotaMessages: 4})
	fill := func(user string, n int) {
		t.Helper()
		for range n {
			s.comment(protocol.OK, user, "text", &wire.Danmaku{})
		}
		s.comment(protocol.RoomFull, user, "text", &wire.Danmaku{})
	}
	erase := func(m *rpc.Moderate) {
		s.do(protocol.OK, "mia", rpc.Rank_MODERATOR, m)
		s.wait(2 * hourMS)
		s.restart()
	}
	fill("eve", 4)
	erase(&rpc.Moderate{Action: protocol.Retract, Seq: 1})
	fill("ann", 1)
	erase(&rpc.Moderate{Action: protocol.Purge, User: "eve"})
	fill("ann", 2) // the purge itself counts
}

func TestShortLastSegmentIsThinnedLikeTheRest(t *testing.T) {
	const end = 130_000
	s := newTrack(t, &rpc.Policy{Track: rpc.TrackOn})
	s.importAll(2600, func(i int) uint32 { return uint32(i) * 50 }, "text")
	for _, to := range []uint32{end, 360_000} {
		all := s.track(&rpc.TrackRequest{ToMs: to, Max: 260}).Comments
		last := len(all) - slices.IndexFunc(all, func(m *wire.Message) bool { return m.Danmaku.AtMs >= end-10_000 })
		if len(all) != 260 || last < 15 || last > 25 {
			t.Errorf("to_ms %d: the last ten seconds have %d of %d comments, want about 20 of 260", to, last, len(all))
		}
	}
}
