package core_test

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// startSpread starts three nodes in eu, which have all room shards, and one in us, which has none.
func startSpread(t *testing.T) (c *cluster, without *node) {
	t.Helper()
	c = startRegions(t, "eu", "eu", "eu", "us")
	c.place(&rpc.ChangePlacement{Name: rpc.DefaultPlacement, Survive: new(rpc.SurviveZone), Home: new("eu")})
	c.settle()

	// A node deletes its replica in the background, after it has learnt of the new placement.
	without = c.nodes[3]
	eventually(t, "the node in us has deleted its replicas", func() bool { return without.Shard(1) == nil && without.Shard(2) == nil })
	return c, without
}

func (n *node) gauge(t *testing.T, name string) float64 {
	t.Helper()
	families, err := n.registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() == name {
			return f.GetMetric()[0].GetGauge().GetValue()
		}
	}
	return 0
}

func TestNodeWithoutShardGivesSameResponses(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c, without := startSpread(t)
	ctx, state := t.Context(), c.newest()
	lobby, live := roomOf(t, state, 1, "lobby"), roomOf(t, state, 2, "live")
	c.say(without, lobby, "one", "two")
	c.say(without, live, "three")
	c.operate(without, &rpc.Moderate{Room: lobby, Action: protocol.Ban, User: "eve"})

	type clients struct {
		rpc.CoreClient
		op rpc.OperatorClient
	}
	of := func(n *node) clients { return clients{rpc.NewCoreClient(c.dial(n, pki.Edge, "edge")), c.operator(n)} }
	here, there := of(without), of(c.nodes[0])
	about, head := &rpc.RoomRequest{Room: lobby}, &rpc.HeadRequest{Room: lobby}
	for name, test := range map[string]struct {
		request func(clients) (proto.Message, error)
		has     string
	}{
		"history": {func(n clients) (proto.Message, error) {
			return n.ReadHistory(ctx, &rpc.HistoryRequest{Room: lobby, From: 1})
		}, "two"},
		"ban": {func(n clients) (proto.Message, error) {
			return n.ListMembers(ctx, &rpc.MembersRequest{Room: lobby, User: "eve"})
		}, "ban"},
		"head": {func(n clients) (proto.Message, error) { return n.Head(ctx, head) }, "head"},
		"keys": {func(n clients) (proto.Message, error) {
			return n.FindKeys(ctx, &rpc.FindKeysRequest{Room: lobby, Keys: []*rpc.SoughtKey{{User: "ann", Key: "two"}}})
		}, "seq"},
		"settings":  {func(n clients) (proto.Message, error) { return n.ReadSettings(ctx, about) }, ""},
		"review":    {func(n clients) (proto.Message, error) { return n.ReadReview(ctx, about) }, "page"},
		"sanctions": {func(n clients) (proto.Message, error) { return n.ReadSanctions(ctx, about) }, "eve"},
		"glances": {func(n clients) (proto.Message, error) {
			return n.LookAtRooms(ctx, &rpc.LookAtRoomsRequest{Rooms: []string{live, "none", lobby}})
		}, "head"},
		"room":       {func(n clients) (proto.Message, error) { return n.op.ShowRoom(ctx, head) }, "zone"},
		"moderation": {func(n clients) (proto.Message, error) { return n.op.RoomModeration(ctx, head) }, "eve"},
		"audit":      {func(n clients) (proto.Message, error) { return n.op.Audit(ctx, &rpc.AuditRequest{Shard: 1}) }, "op"},
		"list":       {func(n clients) (proto.Message, error) { return n.op.ListRooms(ctx, &rpc.ListRoomsRequest{}) }, live},
	} {
		eventually(t, "the same "+name, func() bool { // a replica may be a moment behind
			got, err := test.request(here)
			want, _ := test.request(there)
			return err == nil && proto.Equal(got, want) && strings.Contains(fmt.Sprint(got), test.has)
		})
	}
	if welcome := c.attach(without, 7, 1).welcome; len(welcome.GetTimes()) < roomShards || welcome.GetSurvive() != rpc.SurviveZone {
		t.Errorf("the welcome has the times %v, and survives %q", welcome.GetTimes(), welcome.GetSurvive())
	}

	dir := t.TempDir()
	eventually(t, "a backup", func() bool { // it is refused during a long election
		output, err := run(t, c.backupOf(without, "--out", dir)...)
		return err == nil && strings.Contains(output, "3 messages")
	})
	erased, err := here.op.EraseUser(ctx, &rpc.EraseUserRequest{User: "ann"})
	if err != nil || erased.GetCode() != 0 || erased.GetCursor() != "" || !slices.Equal(erased.GetRooms(), []string{live, lobby}) {
		t.Errorf("the erasure: %v, %v", erased, err)
	}
	history := c.history(without, live, 2)
	if len(history) == 0 {
		t.Error("after the erasure, the history is empty")
	}
	for _, m := range history {
		if m.GetText() != "" {
			t.Errorf("after the erasure, there is %v", m)
		}
	}

	// Without the shards, nothing may look empty or complete.
	for _, n := range c.nodes[:3] {
		n.kill(t)
	}
	var calls sync.WaitGroup
	defer calls.Wait()
	calls.Go(func() {
		if list, err := here.op.ListRooms(ctx, &rpc.ListRoomsRequest{}); status.Code(err) != codes.Unavailable {
			t.Errorf("the list: %v, %v", list, err)
		}
	})
	calls.Go(func() {
		if res, err := here.op.EraseUser(ctx, &rpc.EraseUserRequest{User: "bob"}); protocol.Code(res.GetCode()) != protocol.Unavailable {
			t.Errorf("the erasure: %v, %v", res, err)
		}
	})
	calls.Go(func() {
		if page, err := here.ReadHistory(ctx, &rpc.HistoryRequest{Room: lobby}); protocol.Code(page.GetCode()) != protocol.Unavailable {
			t.Errorf("the history: %v, %v", page, err)
		}
	})
}

// follows reads a room's next message, and fails at a gap, a repeat, or the room's end.
func (f *testFeed) follows(room string, seq uint64) {
	f.t.Helper()
	for {
		m := f.next()
		if s := m.GetSubscribed(); m.GetGap() != nil || m.GetGone() != nil || s != nil && s.GetStart() != seq-1 {
			f.t.Fatalf("before message %d of %s: %v", seq, room, m)
		}
		if b := m.GetBlock(); b != nil {
			if b.GetFirst() != seq || len(blockTexts(f.t, b)) != 1 {
				f.t.Fatalf("got %v, want message %d of %s", b, seq, room)
			}
			return
		}
	}
}

func TestFeedFollowsItsRoomThroughSplitsAndMoves(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c, without := startSpread(t)
	const room = "us-lobby"
	feeds := []*testFeed{c.feed(without, 1), c.feed(without, 2), c.feed(c.nodes[0], 3)}
	seq := uint64(1)
	c.say(without, room, "first")
	c.history(without, room, seq)
	for _, f := range feeds {
		f.subscribe(room, 0, 0, 10)
		f.follows(room, seq) // from the history
	}
	goesOn := func() {
		t.Helper()
		seq++
		c.say(without, room, fmt.Sprint("text ", seq))
		for _, f := range feeds {
			f.follows(room, seq)
		}
	}
	goesOn()
	subscriptions := 0.0
	for _, n := range c.nodes[:3] {
		subscriptions += n.gauge(t, "barrage_core_subscriptions")
	}
	if subscriptions != 2 {
		t.Errorf("eu has %v subscriptions; want one of its own edge, and one for both edges in us", subscriptions)
	}
	c.operate(without, &rpc.Moderate{Room: room, Action: protocol.Mute, User: "eve"})
	for len(feeds[0].next().GetUpdate().GetModeration().GetSanctions()) == 0 {
	}

	// A split takes the room, and its new shard comes to every node.
	c.setWebhook(&rpc.Webhook{Name: "hook", Url: "https://example.com/hook", Events: rpc.EventTypes()})
	parent, _ := rpc.ShardOf(c.newest(), room)
	var events rpc.Events_FollowClient
	eventually(t, "a reader of events is admitted", func() bool {
		events = c.follow(c.leads(parent), &rpc.FollowStart{Webhook: "hook", Shard: parent})
		_, err := events.Recv()
		return err == nil
	})
	c.place(&rpc.ChangePlacement{Name: "everywhere", Voters: new(uint32(0))}, "us-*")
	shard, _ := rpc.ShardOf(c.settle(), room)
	if shard <= roomShards || without.Shard(shard) == nil {
		t.Fatalf("the room is in shard %d, on %v", shard, c.holders(shard))
	}
	if m, err := events.Recv(); !errors.Is(err, io.EOF) {
		t.Errorf("after the split, the reader of events gets %v, %v", m, err)
	}
	goesOn()
	eventually(t, "the mirror ends", func() bool { return without.gauge(t, "barrage_core_mirrored_rooms") == 0 })

	// The shard leaves the node, and then the mirror loses the replica that it reads from.
	c.place(&rpc.ChangePlacement{Name: "everywhere", Voters: new(uint32(3)), Survive: new(rpc.SurviveZone), Home: new("eu")})
	c.settle()
	goesOn()
	_ = feeds[2].stream.CloseSend()
	feeds = feeds[:2]
	var source []*node
	eventually(t, "one node feeds the mirror", func() bool {
		source = slices.DeleteFunc(slices.Clone(c.nodes[:3]), func(n *node) bool { return n.gauge(t, "barrage_core_feeds") == 0 })
		return len(source) == 1 && source[0].gauge(t, "barrage_core_feeds") == 1
	})
	source[0].kill(t)
	goesOn()

	// An epoch of another cluster must not make a subscriber wait for ever.
	feeds[0].subscribe(room, 1<<60, 5, 0)
	feeds[0].subscribed()
	if feeds[0].next().GetGap().GetReason() != "epoch" {
		t.Error("no gap after an epoch of another cluster")
	}
}

// A shard carries out a split a moment before the routes change. An edge subscribes again and again meanwhile. Afterwards
// each room gets one message, so no later one can make up for a subscriber that was not woken.
func TestQuietRoomsStayAndAreDeliveredThroughSplits(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startRegions(t, "eu")
	n, rooms := c.nodes[0], c.fillShard(1)
	returning, standing, epochs := c.feed(n, 1), map[string]*testFeed{}, map[string]uint64{}
	for i, room := range rooms {
		standing[room] = c.feed(n, uint64(2+i))
		standing[room].subscribe(room, 0, 0, 0)
		epochs[room] = standing[room].subscribed().GetEpoch()
	}
	for i, shard := range []uint32{1, 3, 1} {
		head := uint64(i + 1)
		c.split(shard)
		for state, _ := n.State(); rpc.NewestReshard(state) < head; state, _ = n.State() {
			for _, room := range rooms {
				returning.subscribe(room, epochs[room], head, 0)
			}
			for responses := 0; responses < len(rooms); {
				if m := returning.next(); m.GetGone() != nil || m.GetGap() != nil {
					t.Fatalf("a room looks dropped during a split: %v", m)
				} else if m.GetSubscribed() != nil {
					responses++
				}
			}
		}
		for _, room := range rooms {
			c.say(n, room, fmt.Sprint("after split ", head))
			standing[room].follows(room, head+1)
		}
		c.settle()
	}
}

func TestBothSidesOfAPartitionServeTheirOwnRooms(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startRegions(t, "eu", "eu", "eu", "ap", "ap", "ap")
	c.place(&rpc.ChangePlacement{Name: rpc.DefaultPlacement, Survive: new(rpc.SurviveZone), Home: new("eu")})
	c.place(&rpc.ChangePlacement{Name: "tokyo", Survive: new(rpc.SurviveZone), Home: new("ap")}, "tokyo-*")
	c.settle()
	edge, err := rpc.NewCoreClient(c.dial(c.nodes[0], pki.Edge, "edge")).Attach(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	_ = edge.Send(&rpc.AttachRequest{Frame: &rpc.AttachRequest_Hello{Hello: &rpc.Edge{Incarnation: 9, Name: "edge", Region: "eu", Level: rpc.Level}}})
	eventually(t, "eu has an edge, without which the drill is refused", func() bool { return len(c.newest().GetEdges()) > 0 })
	res, err := c.asOperator().StartDrill(t.Context(), &rpc.PutDrill{Drill: &rpc.Drill{Part: rpc.PartRegion, Name: "ap", ForMs: 1000}})
	if !strings.Contains(res.GetMessage(), "the rooms of placement tokyo would stop") {
		t.Fatalf("a drill of the home of tokyo: %v, %v", res, err)
	}
	c.must(c.asOperator().StartDrill(t.Context(), &rpc.PutDrill{Drill: &rpc.Drill{Part: rpc.PartPartition, Name: "eu", Other: "ap", ForMs: 120_000}}))
	for room, side := range map[string]struct {
		node     *node
		problems int
	}{"tokyo-1": {c.nodes[4], 1 + roomShards}, "lobby": {c.nodes[0], len(rpc.FindPlacement(c.newest(), "tokyo").GetShards())}} {
		eventually(t, "the node is ready without the other side", func() bool {
			stream, welcome, _ := c.attachIf(side.node, 1, nil)
			_ = stream.CloseSend()
			problems := welcome.GetHealth().GetProblems()
			return len(problems) == side.problems && !slices.ContainsFunc(problems, func(p *rpc.ShardProblem) bool { return !p.GetLimited() }) && side.node.Ready() == nil
		})
		f := c.feed(side.node, 2)
		c.say(side.node, room, "hello")
		f.subscribe(room, 0, 0, 1)
		f.follows(room, 1)
	}

	// Lists and erasures need only the shards that can have their rooms.
	inEurope := c.operator(c.nodes[0])
	for _, pattern := range []string{"lobby", "lo*"} {
		if list, err := inEurope.ListRooms(t.Context(), &rpc.ListRoomsRequest{Pattern: pattern}); err != nil || len(list.GetRooms()) != 1 {
			t.Errorf("the list of %s: %v, %v", pattern, list, err)
		}
	}
	if list, err := c.operator(c.nodes[4]).ListRooms(t.Context(), &rpc.ListRoomsRequest{Pattern: "tokyo-*"}); err != nil || len(list.GetRooms()) != 1 {
		t.Errorf("the list in Tokyo: %v, %v", list, err)
	}
	erased, err := inEurope.EraseUser(t.Context(), &rpc.EraseUserRequest{User: "ann", Rooms: "lo*"})
	if err != nil || erased.GetCode() != 0 || erased.GetCursor() != "" || !slices.Equal(erased.GetRooms(), []string{"lobby"}) {
		t.Errorf("the erasure: %v, %v", erased, err)
	}
	if list, err := inEurope.ListRooms(t.Context(), &rpc.ListRoomsRequest{Pattern: "*o*"}); status.Code(err) != codes.Unavailable ||
		!strings.Contains(err.Error(), "of placement tokyo, so the result") || !strings.Contains(err.Error(), "give a pattern") {
		t.Errorf("a list that needs the other side: %v, %v", list, err)
	} else if explained := rpc.Explain(err, "n1").Error(); strings.Contains(explained, "cannot reach core node") {
		t.Errorf("a command blames the node that has responded: %s", explained)
	}

	if _, _, err := c.attachIf(c.nodes[4], 3, new(uint32(100))); status.Code(err) != codes.Unavailable {
		t.Errorf("an edge of another region that has a choice goes to the side without control's majority: %v", err)
	}
}
