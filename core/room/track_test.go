package room_test

import (
	"cmp"
	"fmt"
	"hash/maphash"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/core/room/msglog"
	"github.com/barrage-im/barrage/core/room/track"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/wire"
)

// comment is a publish with a position. With an id it is an import, and has the key that an edge gives it.
func comment(name, user, key, text string, d *wire.Danmaku, verdict uint32) []byte {
	if d.Id != "" {
		key = fmt.Sprint(d.AtMs, ":", d.Id)
	}
	return rpc.EncodePublish(name, 0, &rpc.PublishContent{
		User: user, Name: "name of " + user, Key: []byte(key), Text: []byte(text), Danmaku: protocol.AppendDanmaku(nil, d), Verdict: verdict,
	})
}

func newTrack(t *testing.T, p *rpc.Policy) *site {
	s := newSite(t)
	s.setPolicy(p)
	return s
}

func (s *site) setPolicy(p *rpc.Policy) {
	p.Pattern = cmp.Or(p.Pattern, "*")
	s.must(s.now, fromLeader(policies(s.index, p)))
}

// send applies commands of the edge in one entry, and returns the result of the last one.
func (s *site) send(want protocol.Code, commands ...[]byte) *rpc.Result {
	s.t.Helper()
	s.generation++
	return s.result(want, s.must(s.now, fromEdge(laneAt{edge: 1, generation: s.generation, first: 1}, append([][]byte{lease("e", 1000)}, commands...)...)))
}

func (s *site) comment(want protocol.Code, user, text string, d *wire.Danmaku) *rpc.Result {
	s.t.Helper()
	return s.send(want, comment("live", user, fmt.Sprint(s.generation), text, d, rpc.VerdictPass))
}

// importAll imports n comments.
func (s *site) importAll(n int, at func(i int) uint32, text string) {
	for from := 0; from < n; from += 500 {
		var commands [][]byte
		for i := from; i < min(from+500, n); i++ {
			commands = append(commands, comment("live", fmt.Sprint("u", i%2), "", fmt.Sprint(text, i%2), &wire.Danmaku{AtMs: at(i), Id: strconv.Itoa(i)}, 0))
		}
		s.send(protocol.OK, commands...)
	}
}

func newCatalog() *track.Catalog { return track.NewCatalog(maphash.MakeSeed()) }

func (s *site) track(req *rpc.TrackRequest) *rpc.TrackPage {
	s.t.Helper()
	info, _ := s.Info("live")
	page, err := newCatalog().Read(&s.store, info.View, 0, req)
	if err != nil {
		s.t.Fatal(err)
	}
	return page
}

func (s *site) shown() (texts []string) {
	for _, m := range s.track(&rpc.TrackRequest{Max: 100}).Comments {
		texts = append(texts, m.Text)
	}
	return texts
}

func TestTrackThinsOnlyBusyMoments(t *testing.T) {
	s := newTrack(t, &rpc.Policy{Track: rpc.TrackOn})
	s.importAll(3060, func(i int) uint32 {
		if i < 60 {
			return uint32(i) * 1000 // one each second
		}
		return 30_001 + uint32(i-60)/3 // a thousand times as many in one of them
	}, "text")
	page := s.track(&rpc.TrackRequest{Max: 200, StepMs: 20_000})
	if page.Total != 3060 || len(page.Comments) != 200 || !slices.Equal(page.Counts, []uint32{20, 3020, 20}) {
		t.Fatalf("%d of %d comments, and the counts %v", len(page.Comments), page.Total, page.Counts)
	}
	quiet, halves := 0, [2]int{}
	for _, m := range page.Comments {
		if at := m.Danmaku.AtMs; at <= 30_000 || at >= 31_000 {
			quiet++
		} else {
			halves[(at-30_000)/500]++
		}
	}
	if quiet < 58 || min(halves[0], halves[1]) < 50 { // two of them share their stretch with the crowd
		t.Errorf("%d of the 60 quiet comments are left, and %v in the halves of the busy second", quiet, halves)
	}
	if page := s.track(&rpc.TrackRequest{FromMs: 5000, ToMs: 7000, Max: 200}); page.Total != 2 || page.Comments[0].Danmaku.AtMs != 5000 {
		t.Errorf("from 5 s to 7 s: %v", page)
	}
	for _, req := range []*rpc.TrackRequest{{FromMs: 60_000, Max: 9, StepMs: 1}, {FromMs: 9, ToMs: 3, Max: 9}} {
		if page := s.track(req); page.Total != 0 || len(page.Counts) != 0 {
			t.Errorf("%v: %v", req, page)
		}
	}
	info, _ := s.Info("live")
	if _, err := newCatalog().Read(&s.store, info.View, 0, &rpc.TrackRequest{StepMs: 1}); err == nil || err.Code != protocol.BadArgument {
		t.Errorf("59,001 counts: %v", err)
	}
}

func TestTrackPageFitsIntoResponse(t *testing.T) {
	s := newTrack(t, &rpc.Policy{Track: rpc.TrackOn})
	s.importAll(5000, func(i int) uint32 { return uint32(i) }, strings.Repeat("x", protocol.MaxComment-1))
	page := s.track(&rpc.TrackRequest{Max: protocol.MaxSegment})
	if n := len(page.Comments); proto.Size(page) > 4<<20 || n < 2500 || page.Comments[n-1].Danmaku.AtMs < 4990 {
		t.Errorf("%d comments in %d bytes", n, proto.Size(page))
	}

	// One entry cannot read them all.
	s.do(protocol.OK, "mia", rpc.Rank_MODERATOR, &rpc.Moderate{Action: protocol.Purge, User: "u1"})
	s.wait(hourMS + 1500)
	s.restart()
	if !s.stores("xx1") {
		t.Error("five megabytes were rewritten at once")
	}
	s.wait(60_000)
	if s.stores("xx1") || !s.stores("xx0") || s.Check(&s.store) != nil {
		t.Errorf("the purged texts are stored: %t; %v", s.stores("xx1"), s.Check(&s.store))
	}
}

func TestTrackIsKeptUntilAPolicySaysOtherwise(t *testing.T) {
	s := newTrack(t, &rpc.Policy{Track: rpc.TrackOn, QuotaMessages: 3, RetainMessages: 1})
	for i, text := range []string{"third", "second", "first"} {
		s.comment(protocol.OK, "ann", text, &wire.Danmaku{AtMs: uint32(2 - i)})
	}
	s.comment(protocol.RoomFull, "ann", "one too many", &wire.Danmaku{})
	s.do(protocol.OK, "mia", rpc.Rank_MODERATOR, &rpc.Moderate{Action: protocol.Retract, Seq: 2})
	s.send(protocol.OK, publish(protocol.FeedRoom("live"), "ann", "k", "a flagged copy"))
	s.wait(3 * wallMS)
	if s.Due() != 0 || s.stores("second") || s.stores("flagged") {
		t.Errorf("something is due at %d; the retracted text is stored: %t; the feed's: %t", s.Due(), s.stores("second"), s.stores("flagged"))
	}

	s.setPolicy(&rpc.Policy{Pattern: "a typing error"})
	s.say(protocol.OK, "ann", "touches the room", 0)
	s.wait(400 * wallMS)
	s.replica = restored(t, s.replica, 1000)
	if info, _ := s.Info("live"); !slices.Equal(s.shown(), []string{"first", "third"}) || info.Policy.Keep != rpc.KeepForever {
		t.Errorf("without its policy the track has %q, and keep is %q", s.shown(), info.Policy.Keep)
	}

	s.setPolicy(&rpc.Policy{Keep: rpc.KeepRetention})
	s.wait(hourMS)
	if s.Len() != 0 || s.stores("first") {
		t.Errorf("%d rooms are left", s.Len())
	}
	if err := s.Check(&s.store); err != nil {
		t.Error(err)
	}
}

func TestRoomThatBecomesKeptErasesEarlierRetractions(t *testing.T) {
	s := newSite(t)
	s.say(protocol.OK, "ann", "stays", 0)
	s.do(protocol.OK, "mia", rpc.Rank_MODERATOR, &rpc.Moderate{Action: protocol.Retract, Seq: s.say(protocol.OK, "eve", "must go", 0).Seq})
	s.wait(hourMS)
	s.setPolicy(&rpc.Policy{Keep: rpc.KeepForever, QuotaBytes: 200})
	s.wait(wallMS + hourMS)
	if s.stores("must go") || !s.stores("stays") {
		t.Errorf("stored: the retracted text %t, the other %t", s.stores("must go"), s.stores("stays"))
	}
	s.say(protocol.RoomFull, "ann", strings.Repeat("x", 200), 0)
}

func TestImportIsIdempotent(t *testing.T) {
	s := newTrack(t, &rpc.Policy{Track: rpc.TrackOn, PublishRate: 1, PublishBurst: 1})
	own := s.comment(protocol.OK, "ann", "written here", &wire.Danmaku{AtMs: 7})
	s.comment(protocol.RateLimited, "ann", "too fast", &wire.Danmaku{AtMs: 7})
	s.comment(protocol.OK, "bob", "imported", &wire.Danmaku{AtMs: 8, Id: "1"})
	s.comment(protocol.OK, "eve", "imported and purged", &wire.Danmaku{AtMs: 8, Id: "1"})
	s.do(protocol.OK, "mia", rpc.Rank_MODERATOR, &rpc.Moderate{Action: protocol.Purge, User: "eve"})
	for _, wait := range []int64{0, 120_001, 9 * wallMS} {
		s.wait(wait)
		s.restart()
		for _, user := range []string{"bob", "eve"} {
			if res := s.comment(protocol.OK, user, "with another text", &wire.Danmaku{AtMs: 8, Id: "1"}); !res.Duplicate {
				t.Errorf("after %d ms, the comment of %s was stored again", wait, user)
			}
		}
	}
	if res := s.comment(protocol.OK, "ann", "written here", &wire.Danmaku{AtMs: 7, Id: "1"}); !res.Duplicate || res.Seq != own.Seq {
		t.Errorf("the track's own export gives %v", res)
	}
	if got := s.shown(); !slices.Equal(got, []string{"written here", "imported"}) || s.stores("and purged") || s.stores("name of eve") {
		t.Errorf("shown: %q; eve's text is stored: %t", got, s.stores("and purged"))
	}
}

func TestDeletedTrackCanBeImportedAgain(t *testing.T) {
	s := newTrack(t, &rpc.Policy{Track: rpc.TrackOn})
	place := &wire.Danmaku{AtMs: 8, Id: "1"}
	s.comment(protocol.OK, "bob", "a mistake", place)
	s.setPolicy(&rpc.Policy{Keep: rpc.KeepRetention, RetainAgeMs: 1})
	s.wait(10_000)
	s.setPolicy(&rpc.Policy{Track: rpc.TrackOn})
	s.wait(int64(s.comment(protocol.KeysFull, "bob", "mended", place).RetryAfterMs))
	s.comment(protocol.OK, "bob", "mended", place)
	if !slices.Equal(s.shown(), []string{"mended"}) {
		t.Errorf("the track has %q", s.shown())
	}
}

func TestApprovedCommentKeepsItsPosition(t *testing.T) {
	s := newTrack(t, &rpc.Policy{Track: rpc.TrackOn})
	held := heldMessage("eve", "k", "see a.example")
	held.Item.Message.Danmaku = &wire.Danmaku{AtMs: 90, Mode: protocol.ModeTop}
	s.decide(protocol.OK, "mia", protocol.Approve, s.do(protocol.OK, "eve", rpc.Rank_MEMBER, &rpc.Moderate{Action: rpc.ActionHold, Held: held}).Item)
	if got := s.track(&rpc.TrackRequest{Max: 9}).Comments; len(got) != 1 || !proto.Equal(got[0].Danmaku, held.Item.Message.Danmaku) {
		t.Errorf("got %v", got)
	}
}

func TestPositionsNeedTheirLevel(t *testing.T) {
	s := &site{replica: newReplica(), t: t, now: 1000}
	s.must(s.now, fromLeader(raiseLevel(rpc.LevelTracks-1)))
	s.comment(protocol.BadCommand, "ann", "hi", &wire.Danmaku{})
}

// trackLog creates entries for a track whose policy changes. Each text is used once.
type trackLog struct {
	t             *rapid.T
	time          int64
	entries, head int
}

func (g *trackLog) next() []byte {
	t := g.t
	g.entries++
	g.time += rapid.SampledFrom([]int64{0, 700, 61_000, 61_000, 119_500, 1_800_000}).Draw(t, "passes")
	leader := tick()
	if g.entries == 1 || rapid.IntRange(0, 30).Draw(t, "leader") == 9 {
		leader = policies(uint64(g.entries), &rpc.Policy{
			Pattern: "*", Track: rpc.TrackOn, Keep: rapid.SampledFrom([]string{"", rpc.KeepRetention}).Draw(t, "keep"),
			RetainMessages: rapid.SampledFrom([]uint32{0, 25, 2}).Draw(t, "messages"), RetainBytes: rapid.SampledFrom([]uint64{0, 1500}).Draw(t, "bytes"),
		})
	}
	commands := [][]byte{lease("e", 5000)}
	for i := range rapid.IntRange(0, 4).Draw(t, "commands") {
		g.head++
		user, action := rapid.SampledFrom(userNames).Draw(t, "user"), rapid.IntRange(0, 15).Draw(t, "action")
		d, verdict := &wire.Danmaku{AtMs: rapid.Uint32Range(0, 5).Draw(t, "at")}, uint32(rpc.VerdictPass)
		switch {
		case action == 15 && d.AtMs > 2:
			commands = append(commands, moderate(&rpc.Moderate{Room: "live", Actor: "shop", Rank: uint32(rpc.Rank_BACK_END), Action: rpc.ActionDeleteRoom}))
			continue
		case action > 12:
			commands = append(commands, moderate(&rpc.Moderate{
				Room: "live", Actor: "m", Rank: 1, Action: []string{"retract", "purge"}[action/15], User: user, Seq: uint64(rapid.IntRange(1, g.head).Draw(t, "seq")),
			}))
			continue
		case action == 12:
			verdict = rpc.VerdictShadow
		case action > 5:
			d.Id = fmt.Sprint("id", action)
		}
		commands = append(commands, comment("live", user, fmt.Sprint(g.entries, "-", i), fmt.Sprintf("<text %d-%d>", g.entries, i), d, verdict))
	}
	return room.AppendEntry(nil, g.time, append(fromLeader(leader), fromEdge(laneAt{edge: 1, generation: uint64(g.entries), first: 1}, commands...)...))
}

// TestRandomTracks compares a replica that stores everything at once with one that stores as late as it may, and both
// with what their history says.
func TestRandomTracks(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	rapid.Check(t, func(rt *rapid.T) {
		g, eager, lazy := &trackLog{t: rt}, &site{replica: newReplica(), t: t}, newReplica()
		var writes pending
		texts, catalog := map[uint64]string{}, newCatalog()
		apply := func(entry []byte) {
			want, err := eager.applyEntry(entry)
			got, lazyErr := lazy.ApplyDeferred(eager.index, entry, &writes)
			if err != nil || lazyErr != nil || describe(got.(*room.Effects)) != describe(want) {
				rt.Fatalf("the replicas differ: %v, %v", err, lazyErr)
			}
			for _, b := range want.Blocks {
				for _, m := range messagesOf(b.Records) {
					texts[m.Seq] = m.Text
				}
			}
			if lazy.Urgent() {
				writes.commit(lazy)
			}
		}
		apply(room.AppendEntry(nil, 0, fromLeader(raiseLevel(rpc.Level))))
		for n := range 120 {
			apply(g.next())
			if info, ok := eager.Info("live"); ok && n%3 == 0 {
				req := &rpc.TrackRequest{Max: 5, StepMs: 2, User: userNames[0], Own: n%2 == 0}
				if got, err := catalog.Read(&eager.store, info.View, 0, req); err != nil || !proto.Equal(got, eager.track(req)) {
					rt.Fatalf("a catalog that has followed the log returns %v, %v; a new one %v", got, err, eager.track(req))
				}
			}
			if n%30 != 29 {
				continue
			}
			writes.commit(lazy)
			if key := lazy.store.Diff(&eager.store); key != nil {
				rt.Fatalf("the stores differ at %q", key)
			}
			if err := cmp.Or(lazy.Check(&lazy.store), lazy.Load(&lazy.store)); err != nil {
				rt.Fatal(err)
			}
			eager.compareTrack(rt)
		}
		for end := g.time + 3*hourMS; eager.Due() != 0 && eager.Due() < end; {
			apply(room.AppendEntry(nil, max(eager.Due(), eager.Time()+1), fromLeader(tick())))
		}
		for _, m := range eager.compareTrack(rt) {
			if text := texts[m.Seq]; text != "" && eager.stores(text) != (m.Gone == "") {
				rt.Fatalf("%q is stored: %t; history has %v", text, eager.stores(text), m)
			}
		}
	})
}

func messagesOf(records []byte) []*wire.Message {
	var batch wire.Batch
	if err := proto.Unmarshal(records, &batch); err != nil {
		panic(err)
	}
	return batch.Messages
}

// compareTrack requires that the track has the visible comments of the history, each imported one once. It returns the history.
func (s *site) compareTrack(t *rapid.T) []*wire.Message {
	info, ok := s.Info("live")
	if !ok {
		return nil
	}
	page, err := msglog.History(&s.store, info.View, 0, 0, 0, false)
	if err != nil {
		t.Fatal(err)
	}
	history, imported := messagesOf(page.Records), map[string]bool{}
	var want []*wire.Message
	for _, m := range history {
		if identity := fmt.Sprint(m.Sender, m.Danmaku); m.Danmaku.GetId() != "" {
			if imported[identity] {
				t.Fatalf("%v was imported twice", m)
			}
			imported[identity] = true
		}
		if m.Danmaku != nil && !m.Shadow {
			want = append(want, &wire.Message{Seq: m.Seq, TimeMs: m.TimeMs, Sender: m.Sender, Text: m.Text, Danmaku: m.Danmaku})
		}
	}
	slices.SortStableFunc(want, func(a, b *wire.Message) int { return cmp.Compare(a.Danmaku.AtMs, b.Danmaku.AtMs) })
	if got := s.track(&rpc.TrackRequest{Max: 1000}).Comments; !slices.EqualFunc(got, want, func(a, b *wire.Message) bool { return proto.Equal(a, b) }) {
		t.Fatalf("the track has\n%v\nwant\n%v", got, want)
	}
	most := rapid.IntRange(1, 40).Draw(t, "max")
	if got := s.track(&rpc.TrackRequest{Max: uint32(most)}); len(got.Comments) != min(most, len(want)) || int(got.Total) != len(want) {
		t.Fatalf("%d of %d comments, with at most %d of %d", len(got.Comments), got.Total, most, len(want))
	}
	return history
}

// BenchmarkIdleTracks reports the memory of b.N tracks with ten comments each, and of as many rooms that were only joined.
func BenchmarkIdleTracks(b *testing.B) {
	for name, comments := range map[string]int{"empty rooms": 0, "tracks": 10} {
		b.Run(name, func(b *testing.B) {
			s := &site{replica: newReplica(), now: 1000}
			apply := func(batches ...[]byte) {
				s.index++
				if _, err := s.Apply(s.index, room.AppendEntry(nil, s.now, slices.Concat(batches...)), nowhere{}); err != nil {
					b.Fatal(err)
				}
			}
			heap := func() float64 {
				var m runtime.MemStats
				runtime.GC()
				runtime.ReadMemStats(&m)
				return float64(m.HeapAlloc)
			}
			apply(fromLeader(raiseLevel(rpc.Level), policies(1, &rpc.Policy{Pattern: "*", Track: rpc.TrackOn, IdleMs: uint64(wallMS)})))
			before := heap()
			for b.Loop() {
				video := "video:" + strconv.FormatUint(s.index, 10)
				commands := [][]byte{lease("e", 1000), presence(&rpc.RoomPresence{Room: video, Sessions: 1}), presence(&rpc.RoomPresence{Room: video})}
				for i := range comments {
					commands = append(commands, comment(video, "ann", strconv.Itoa(i), "a comment", &wire.Danmaku{AtMs: uint32(i)}, 0))
				}
				apply(fromEdge(laneAt{edge: 1, generation: s.index, first: 1}, commands...))
			}
			for s.now += hourMS; s.Due() != 0 && s.Due() <= s.now; {
				apply(fromLeader(tick()))
			}
			if comments > 0 && s.Due() != 0 || s.Len() != b.N {
				b.Fatalf("%d rooms; something is due at %d", s.Len(), s.Due())
			}
			b.ReportMetric((heap()-before)/float64(b.N), "B/room")
			runtime.KeepAlive(s)
		})
	}
}
