package upstream

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Shards tell edges apart by their incarnation, and 0 stands for the shard's leader.
func TestEachProcessHasItsOwnIncarnation(t *testing.T) {
	first := Config{}.withDefaults().Incarnation
	second := Config{}.withDefaults().Incarnation
	if first == second {
		t.Errorf("two edges have the incarnation %d", first)
	}
}

// A faultyCore serves fixed data with the checksum of other data.
type faultyCore struct {
	rpc.CoreClient
	grpc.ClientStream
	chunks []string
}

func (f *faultyCore) ReadHistory(context.Context, *rpc.HistoryRequest, ...grpc.CallOption) (*rpc.HistoryPage, error) {
	return &rpc.HistoryPage{Records: []byte("changed"), Crc: protocol.CRC([]byte("written"))}, nil
}

func (f *faultyCore) FetchFilter(context.Context, *rpc.FetchFilterRequest, ...grpc.CallOption) (grpc.ServerStreamingClient[rpc.FilterChunk], error) {
	return f, nil
}

func (f *faultyCore) Recv() (*rpc.FilterChunk, error) {
	if len(f.chunks) == 0 {
		return nil, io.EOF
	}
	chunk := &rpc.FilterChunk{Data: []byte(f.chunks[0])}
	f.chunks = f.chunks[1:]
	return chunk, nil
}

func TestDamagedHistoryIsRefused(t *testing.T) {
	c := newClient(Config{}, nil, nil)
	c.link.Store(&link{core: &faultyCore{}, conn: &conn{users: 1}})

	_, err := c.ReadHistory(t.Context(), &rpc.HistoryRequest{Room: "lobby"})

	if refusal, ok := errors.AsType[*protocol.Error](err); !ok || refusal.Code != protocol.Corrupt {
		t.Errorf("got %v, want the code corrupt", err)
	}
}

func TestOnlyTheRequestedBundleIsAccepted(t *testing.T) {
	digest := sha256.Sum256([]byte("rules"))

	for _, tc := range []struct {
		chunks string
		want   error
		unread int
	}{
		{"ru les", nil, 0},
		{"ru", errDamaged, 0},
		{"mu les", errDamaged, 0},
		{"ru les and more", errDamaged, 1},
	} {
		core := &faultyCore{chunks: strings.Fields(tc.chunks)}
		if _, err := fetchFilter(t.Context(), core, digest[:], len("rules")); !errors.Is(err, tc.want) {
			t.Errorf("%q: got %v, want %v", tc.chunks, err, tc.want)
		}
		if len(core.chunks) != tc.unread {
			t.Errorf("%q: %d chunks are unread, want %d", tc.chunks, len(core.chunks), tc.unread)
		}
	}
}

// The control state has the policies and the bans, so it must never go back.
func TestControlStateIsNotReplacedByAWorseOne(t *testing.T) {
	stateFrame := func(cluster string, version uint64) *rpc.AttachResponse {
		state := &rpc.ControlState{Cluster: cluster, Version: version}
		return &rpc.AttachResponse{Frame: &rpc.AttachResponse_State{State: state}}
	}
	damaged := &rpc.StateChanges{Changes: [][]byte{{0xff}}}

	for name, tc := range map[string]struct {
		frame    *rpc.AttachResponse
		endsLink bool
	}{
		"an older version":         {stateFrame("ours", 0), false},
		"a node without a cluster": {stateFrame("", 100), false},
		"another cluster":          {stateFrame("theirs", 100), true},
		"a damaged change":         {&rpc.AttachResponse{Frame: &rpc.AttachResponse_Changes{Changes: damaged}}, true},
	} {
		inCluster(t, "a", nil, func(f *fakeCluster) {
			before := f.State()

			err := f.handle(&link{state: before}, tc.frame)

			if (err != nil) != tc.endsLink {
				f.t.Errorf("%s: got the error %v, want one: %t", name, err, tc.endsLink)
			}
			if f.State() != before {
				f.t.Errorf("%s: the state was replaced by %v", name, f.State())
			}
		})
	}
}

func TestInboxHandlesNothingAfterAnError(t *testing.T) {
	in := inbox{frames: make(chan received, 2)}
	in.put(t.Context(), nil)
	in.put(t.Context(), nil)
	close(in.frames)

	err := in.run(func(*rpc.AttachResponse) error { return errDamaged })

	if !errors.Is(err, errDamaged) || len(in.frames) != 1 {
		t.Errorf("got %v with %d frames left, want the handler's error and 1", err, len(in.frames))
	}
}

// Unavailable promises that a message is not stored. That is unknown once it was sent.
func TestCloseReportsWhichOutcomesAreUnknown(t *testing.T) {
	l := opened(t)
	c := newClient(Config{}, nil, nil)
	c.cancel = func() {}
	c.lanes.byShard[1] = l
	results := make(outcome, 2)
	l.add(&op{kind: opPublish, publish: Publish{Owner: results}})
	l.take(t0)
	l.add(&op{kind: opPublish, publish: Publish{Owner: results}})

	c.Close()
	close(results)

	for _, want := range []protocol.Code{protocol.Timeout, protocol.Unavailable} {
		if got := protocol.Code((<-results).GetCode()); got != want {
			t.Errorf("got %s, want %s", got.Name(), want.Name())
		}
	}
}

func TestCommandsFromBeforeAPauseAreRefused(t *testing.T) {
	inCluster(t, "a", nil, func(f *fakeCluster) {
		synctest.Wait() // a timer of this very moment would overwrite the simulated pause
		f.recordAlive(time.Now())
		f.processPauses.lastAlive.Add(-int64(time.Minute))
		deadline := time.Now().Add(10 * time.Second)

		if f.Publish(Publish{Room: "lobby", Deadline: deadline, Owner: named("")}, &Message{}) == nil {
			f.t.Error("a publish was accepted")
		}
		if f.Moderate(&rpc.Moderate{Room: "lobby", DeadlineMs: deadline.UnixMilli()}, func(*rpc.Result) {}) == nil {
			f.t.Error("a moderator's command was accepted")
		}
	})
}

func TestCommandsWithoutARouteAreRefused(t *testing.T) {
	c := newClient(Config{}.withDefaults(), nil, nil)

	if c.lanes.push(&op{kind: opPublish, room: "lobby"}) == nil {
		t.Error("a publish was accepted")
	}
	if c.React("lobby", "like", 1) == nil {
		t.Error("a reaction was accepted")
	}
}

func TestWaitingReactionsAreBounded(t *testing.T) {
	var reactions laneReactions
	for i := range maxReactionRooms {
		if err := reactions.add(fmt.Sprint(i), "like", 1); err != nil {
			t.Fatal(err)
		}
	}
	if reactions.add("one more", "like", 1) == nil {
		t.Error("a room above the limit was accepted")
	}

	// Core would refuse the whole sum if it had too many kinds.
	for i := range rpc.MaxReactionCounts {
		_ = reactions.add("0", fmt.Sprint(i), 1)
	}
	if got := len(reactions.rooms["0"]); got != rpc.MaxReactionCounts {
		t.Errorf("the sum has %d kinds, want %d", got, rpc.MaxReactionCounts)
	}
}

// A cluster that is restored from a backup may have other shards.
func TestWaitingPublishesFollowUnrelatedRoutes(t *testing.T) {
	withShard := func(cluster string, shard uint32) *rpc.ControlState {
		return &rpc.ControlState{Cluster: cluster, Placements: []*rpc.Placement{{Name: rpc.DefaultPlacement, Shards: []uint32{shard}}}}
	}
	c := newClient(Config{}, nil, nil)
	c.lanes.byShard[1] = opened(t)
	c.learn(withShard("old", 1))
	mustPush(t, c.lanes.byShard[1], "lobby", "a")
	mustPush(t, c.lanes.byShard[1], "lobby", "b")

	c.learn(withShard("restored", 7))

	if got := slices.Collect(maps.Keys(c.lanes.byShard)); !slices.Equal(got, []uint32{7}) {
		t.Fatalf("there are lanes to the shards %v, want only 7", got)
	}
	c.lanes.byShard[7].restart([]byte("lease"), t0)
	want(t, sends(c.lanes.byShard[7], t0), "1/1: lease a b")
}

// Otherwise the next publish would overtake the retry of a refused one.
func TestBlocksMoveWithTheirRoom(t *testing.T) {
	from := opened(t)
	for _, key := range []string{"first", "second"} {
		mustPush(t, from, "moves", key)
		mustPush(t, from, "stays", key)
	}
	from.take(t0)
	responses(from, 1, protocol.OK, protocol.RateLimited, protocol.RateLimited)
	from.restart([]byte("lease"), t0)
	to := opened(t)

	from.transferRooms(to, func(room string) bool { return room == "moves" }, false)

	for room, l := range map[string]*lane{"stays": from, "moves": to} {
		if push(l, room, "third") == nil {
			t.Errorf("%s: a publish was accepted before the earlier ones were answered", room)
		}
		if len(l.blocked) != 1 {
			t.Errorf("%s: the lane blocks %v, want only this room", room, l.blocked)
		}
		if late := l.expire(t0, time.Second); len(late) != 1 || late[0].room != room {
			t.Errorf("%s: the lane answers %v, want this room's second publish", room, late)
		}
	}
}

// Core refuses a proposal that does not fit into a log entry, so the lane would repeat it forever.
func TestProposalsAreBounded(t *testing.T) {
	l := opened(t)
	for range 3 {
		mustPush(t, l, "lobby", strings.Repeat("x", maxProposalBytes*2/3))
	}

	if p, _ := l.take(t0); len(p.GetCommands()) > maxProposalBytes {
		t.Errorf("the proposal has %d bytes, want at most %d", len(p.GetCommands()), maxProposalBytes)
	}
}

func TestPublishOfAnEarlierGenerationIsNeverReportedAsUnsent(t *testing.T) {
	l := opened(t)
	mustPush(t, l, "lobby", "maybe-stored")
	l.take(t0)
	l.restart([]byte("lease"), t0)
	l.stop(time.Time{}, t0)

	if got := l.expire(t0.Add(time.Minute), time.Second); len(got) > 0 {
		t.Errorf("%d commands were answered, want none", len(got))
	}
}

// It would overtake the retry of the one before it.
func TestPublishThatWasGivenUpIsNotSent(t *testing.T) {
	l := opened(t)
	_ = pushFor(l, "ann", "first", t0)
	l.take(t0)
	_ = pushFor(l, "ann", "second", t0.Add(time.Hour))

	later := t0.Add(time.Minute)
	l.expire(later, time.Second)

	want(t, sends(l, later), "-")
}

func TestSplitMovesOnlyItsRooms(t *testing.T) {
	from := opened(t)
	to := opened(t)
	mustPush(t, from, "moves", "a")
	mustPush(t, from, "stays", "b")

	from.transferRooms(to, func(room string) bool { return room != "stays" }, false)

	want(t, sends(from, t0), "1/1: lease b")
	want(t, sends(to, t0), "1/1: lease a")
}

func TestUnknownShardsAreIgnored(t *testing.T) {
	c := newClient(Config{}, nil, nil)

	c.lanes.results(&rpc.ProposalResults{Shard: 9})
	c.lanes.applySplit(&rpc.Cut{From: 9, To: 10, Split: true}, t0)

	if len(c.lanes.byShard) > 0 {
		t.Errorf("got the lanes %v, want none", c.lanes.byShard)
	}
}

// Without that, the shard drops this edge's members.
func TestLeasesAreRenewed(t *testing.T) {
	l := opened(t)
	c := newClient(Config{}, nil, nil)
	c.lanes.byShard[1] = l

	c.lanes.renewLeases()

	if len(l.queue) != 2 {
		t.Errorf("the lane has %d commands, want the first lease and its renewal", len(l.queue))
	}
}

func TestReadsFailWithoutALink(t *testing.T) {
	c := &Client{}
	if _, err := c.ListMembers(t.Context(), &rpc.MembersRequest{}); err == nil {
		t.Error("members were read")
	}
	if _, err := c.FetchFilter(t.Context(), nil, 0); err == nil {
		t.Error("a bundle was fetched")
	}
}

// A lossyFeed is both ends of a feed in which core reports lost messages.
type lossyFeed struct {
	Feed
	rpc.Core_FeedClient
	frames   []*rpc.FeedResponse
	reported []string
}

func (f *lossyFeed) Gap(*rpc.FeedGap)        { f.reported = append(f.reported, "gap") }
func (f *lossyFeed) Refused(*protocol.Error) {}
func (f *lossyFeed) Gone(*rpc.RoomGone)      { f.reported = append(f.reported, "gone") }

func (f *lossyFeed) Recv() (*rpc.FeedResponse, error) {
	if f.frames == nil {
		return nil, io.EOF
	}
	pack := &rpc.FeedResponse{Pack: f.frames}
	f.frames = nil
	return pack, nil
}

func TestRoomLearnsOfLossesAndCanSubscribeAgain(t *testing.T) {
	feed := &lossyFeed{frames: []*rpc.FeedResponse{
		{Frame: &rpc.FeedResponse_Gap{Gap: &rpc.FeedGap{Room: "lobby"}}},
		{Frame: &rpc.FeedResponse_Gap{Gap: &rpc.FeedGap{Room: "other"}}},
		{Frame: &rpc.FeedResponse_Gone{Gone: &rpc.RoomGone{Room: "lobby"}}},
	}}
	c := &Client{feeds: feeds{subs: map[string]Feed{"lobby": feed}, open: true}}

	_ = c.feeds.receive(feed) // it ends with the stream
	want(t, strings.Join(feed.reported, " "), "gap gone")

	c.Resubscribe("lobby")
	c.Resubscribe("other")
	want(t, strings.Join(c.feeds.unsent, " "), "lobby")
}

// The new shard has nothing of a room that is reassigned.
func TestMembersAreSentToTheRoomsNewShard(t *testing.T) {
	withSplits := func(splits ...*rpc.Cut) *rpc.ControlState {
		return &rpc.ControlState{Cluster: "ours", Routes: &rpc.Routes{First: []uint32{1}, Cuts: splits}}
	}
	c := newClient(Config{}, nil, nil)
	c.lanes.byShard[1] = opened(t)
	c.learn(withSplits())
	c.Enter("lobby", "ann", "", nil)
	c.lanes.queuePresenceCommand(1)

	c.learn(withSplits(&rpc.Cut{Id: 1, From: 1, To: 2, Rules: []*rpc.CutRule{{Pattern: "*", Moves: true}}}))

	if got := c.lanes.roster.takeChanges(2, c.lanes.roster.dirty[2]); len(got) != 1 {
		t.Errorf("shard 2 is sent %v, want the members of the lobby", got)
	}
}
