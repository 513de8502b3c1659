package core_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/wire"
)

// setWebhook adds a webhook as soon as the cluster's level allows it, and waits until a shard has it. From then on, no
// event is missing.
func (c *cluster) setWebhook(w *rpc.Webhook) {
	c.t.Helper()
	op := rpc.NewOperatorClient(c.dial(c.nodes[0], pki.Federation, "f"))
	eventually(c.t, "the webhook is set", func() bool {
		res, err := op.SetWebhook(c.t.Context(), &rpc.PutWebhook{Webhook: w})
		return err == nil && res.GetCode() == 0
	})
	var reader grpc.BidiStreamingClient[rpc.FollowRequest, rpc.FollowResponse]
	await.Success(c.t, "the shard's leader knows the webhook", func() error {
		reader = c.follow(c.leads(1), &rpc.FollowStart{Webhook: w.GetName(), Shard: 1})
		m, err := reader.Recv()
		if err == nil && m.GetAdmitted() == nil {
			c.t.Fatalf("the first frame is %v", m)
		}
		return err
	})
	_ = reader.CloseSend()
	for err := error(nil); err == nil; {
		_, err = reader.Recv()
	}
}

func (c *cluster) follow(n *node, start *rpc.FollowStart) grpc.BidiStreamingClient[rpc.FollowRequest, rpc.FollowResponse] {
	c.t.Helper()
	stream, err := rpc.NewEventsClient(c.dial(n, pki.Federation, "f")).Follow(c.t.Context(), grpc.WaitForReady(true))
	if err == nil {
		err = stream.Send(&rpc.FollowRequest{Frame: &rpc.FollowRequest_Start{Start: start}})
	}
	if err != nil && !errors.Is(err, io.EOF) {
		c.t.Fatal(err)
	}
	return stream
}

func ack(cursor uint64) *rpc.FollowRequest {
	return &rpc.FollowRequest{Frame: &rpc.FollowRequest_Ack{Ack: &rpc.FollowAck{Cursor: cursor}}}
}

// testReceiver reads all queues of a shard for a webhook from whichever node leads it, as a federation process does.
type testReceiver struct {
	c       *cluster
	webhook string
	shard   uint32

	mu     sync.Mutex
	byID   map[string]*rpc.RoomEvent
	order  map[string][]*rpc.RoomEvent // by room, without duplicates
	again  int
	faults []string
}

func (c *cluster) receive(ctx context.Context, webhook string) (r *testReceiver, wait func()) {
	return c.receiveShard(ctx, webhook, 1)
}

func (c *cluster) receiveShard(ctx context.Context, webhook string, shard uint32) (r *testReceiver, wait func()) {
	r = &testReceiver{c: c, webhook: webhook, shard: shard, byID: map[string]*rpc.RoomEvent{}, order: map[string][]*rpc.RoomEvent{}}
	clients := make([]rpc.EventsClient, len(c.nodes))
	for i, n := range c.nodes {
		clients[i] = rpc.NewEventsClient(c.dial(n, pki.Federation, "f"))
	}
	var wg sync.WaitGroup
	for queue := range uint32(rpc.EventQueues) {
		wg.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				r.read(ctx, clients[i%len(clients)], queue)
			}
		})
	}
	return r, wg.Wait
}

// read follows a queue until the stream ends.
func (r *testReceiver) read(ctx context.Context, client rpc.EventsClient, queue uint32) {
	stream, err := client.Follow(ctx)
	if err != nil {
		return
	}
	_ = stream.Send(&rpc.FollowRequest{Frame: &rpc.FollowRequest_Start{Start: &rpc.FollowStart{Webhook: r.webhook, Shard: r.shard, Queue: queue}}})
	for {
		m, err := stream.Recv()
		if err != nil {
			return
		}
		if e := m.GetEvents(); e != nil {
			r.take(e)
			_ = stream.Send(ack(e.GetCursor()))
		}
	}
}

func (r *testReceiver) take(batch *rpc.RoomEvents) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(batch.GetEvents()) > 100 {
		r.faults = append(r.faults, fmt.Sprintf("%d events in one message", len(batch.GetEvents())))
	}
	for _, x := range batch.GetEvents() {
		before := r.byID[x.GetId()]
		switch {
		case before == nil:
			r.byID[x.GetId()] = x
			r.order[x.GetRoom()] = append(r.order[x.GetRoom()], x)
		case !proto.Equal(before, x):
			r.faults = append(r.faults, fmt.Sprintf("%v came again as %v", before, x))
		default:
			r.again++
		}
	}
}

// events returns the events of a room as short texts.
func (r *testReceiver) events(room string) (texts []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, x := range r.order[room] {
		switch text := x.GetType(); {
		case x.GetMessage() != nil:
			m := &wire.Message{}
			if err := proto.Unmarshal(x.GetMessage(), m); err != nil {
				r.faults = append(r.faults, err.Error())
			}
			texts = append(texts, m.GetText())
		default:
			texts = append(texts, strings.TrimSpace(text+" "+x.GetUser()))
		}
	}
	return texts
}

func TestEventsSurviveLeaderLoss(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startCluster(t, 3)
	c.setWebhook(&rpc.Webhook{Name: "app", Url: "https://example.com", Events: rpc.EventTypes()})
	leader, follower := c.roles(1)
	e := c.attach(follower, 7, 1)
	rooms := []string{roomOf(t, e.welcome.GetState(), 1, "lobby"), roomOf(t, e.welcome.GetState(), 1, "stage"), roomOf(t, e.welcome.GetState(), 1, "bar")}

	ctx, cancel := context.WithCancel(t.Context())
	r, wait := c.receive(ctx, "app")
	defer func() { cancel(); wait() }()
	want := map[string][]string{}
	for _, room := range rooms {
		e.send(presence(t, room, 1))
		want[room] = []string{rpc.EventRoomOccupied, rpc.EventMemberJoined + " ann"}
	}
	for i := range 600 {
		if i == 300 {
			eventually(t, "events arrive", func() bool { return len(r.events(rooms[0])) > 10 })
			leader.kill(t)
		}
		room := rooms[i%len(rooms)]
		e.publish(room, fmt.Sprint("user", i%100), fmt.Sprint("k", i), fmt.Sprint("m", i))
		want[room] = append(want[room], fmt.Sprint("m", i))
	}
	for i, res := range e.published() {
		if res.GetCode() != 0 {
			t.Fatalf("publish %d: %v", i, res)
		}
	}
	e.send(presence(t, rooms[0], 0))
	want[rooms[0]] = append(want[rooms[0]], rpc.EventMemberLeft+" ann", rpc.EventRoomVacated)
	for _, room := range rooms {
		eventually(t, "all events of "+room+" have arrived", func() bool { return len(r.events(room)) >= len(want[room]) })
		if got := r.events(room); !slices.Equal(got, want[room]) {
			t.Errorf("%s: got %v, want %v", room, got, want[room])
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.faults) > 0 {
		t.Errorf("%d faults, the first is %s", len(r.faults), r.faults[0])
	}
	t.Logf("%d events came again", r.again)
}

func TestReplaySurvivesLeader(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startSteadyCluster(t, 3)
	c.setWebhook(&rpc.Webhook{Name: "app", Url: "https://example.com", Events: rpc.EventTypes(), ReplayMs: rpc.MaxEventAgeMS})
	e := c.attach(c.follows(1), 7, 1)
	lobby := roomOf(t, e.welcome.GetState(), 1, "lobby")
	for i := range 20 {
		e.publish(lobby, fmt.Sprint("user", i), "k", fmt.Sprint("m", i))
	}
	_ = e.published()
	receiveAll := func() (ids []string) {
		ctx, cancel := context.WithCancel(t.Context())
		r, wait := c.receive(ctx, "app")
		defer func() { cancel(); wait() }()
		eventually(t, "all events have arrived", func() bool { return len(r.events(lobby)) == 20 })
		r.mu.Lock()
		for _, x := range r.order[lobby] {
			ids = append(ids, x.GetId())
		}
		r.mu.Unlock()
		eventually(t, "the log has the cursor", func() (logged bool) {
			c.leads(1).Shard(1).View(func(m machine.Machine, _ machine.Reader) {
				for queue := range uint32(rpc.EventQueues) {
					_, cursor := m.(*room.Shard).Webhook("app", queue)
					logged = logged || strings.HasPrefix(ids[19], fmt.Sprintf("1-%d-%d-", queue, cursor))
				}
			})
			return logged
		})
		return ids
	}
	first := receiveAll()
	leader, req := c.leads(1), &rpc.ReplayRequest{Webhook: "app", Shard: 1, LastMs: rpc.MaxEventAgeMS}
	if _, err := rpc.NewEventsClient(c.dial(leader, pki.Edge, "e")).Replay(t.Context(), req); status.Code(err) != codes.PermissionDenied {
		t.Errorf("an edge asks for a replay: %v", err)
	}
	if _, err := rpc.NewEventsClient(c.dial(leader, pki.Federation, "f")).Replay(t.Context(), req); err != nil {
		t.Fatal(err)
	}
	leader.kill(t)
	if again := receiveAll(); !slices.Equal(again, first) {
		t.Errorf("got %v, want %v", again, first)
	}
}

// The user has written nothing, and a reader has the event already but has not delivered it.
func TestErasedNameIsInNoEvent(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startSteadyCluster(t, 2)
	c.awaitLevel(rpc.Level)
	c.setWebhook(&rpc.Webhook{Name: "app", Url: "https://example.com", Events: []string{rpc.EventMemberJoined}, ReplayMs: rpc.MaxEventAgeMS})
	e := c.attach(c.leads(1), 7, 1)
	lobby := roomOf(t, e.welcome.GetState(), 1, "lobby")
	e.send(presence(t, lobby, 1))
	ctx, cancel := context.WithCancel(t.Context())
	r, wait := c.receive(ctx, "app")
	eventually(t, "the event arrives", func() bool { return len(r.events(lobby)) == 1 })
	cancel()
	wait()
	first, start := r.order[lobby][0], &rpc.FollowStart{Webhook: "app", Shard: 1}
	if _, err := fmt.Sscanf(first.GetId(), "1-%d-", &start.Queue); err != nil || first.GetName() == "" {
		t.Fatalf("%v: %v", first, err)
	}
	replay := &rpc.ReplayRequest{Webhook: "app", Shard: 1, LastMs: rpc.MaxEventAgeMS}
	if _, err := rpc.NewEventsClient(c.dial(c.leads(1), pki.Federation, "f")).Replay(t.Context(), replay); err != nil {
		t.Fatal(err)
	}
	read := func() (rpc.Events_FollowClient, *rpc.RoomEvent) {
		for stream := c.follow(c.leads(1), start); ; {
			m, err := stream.Recv()
			if err != nil {
				t.Fatal(err)
			}
			if events := m.GetEvents().GetEvents(); len(events) > 0 {
				return stream, events[0]
			}
		}
	}
	waiting, _ := read()
	if res, err := c.operator(c.follows(1)).EraseUser(t.Context(), &rpc.EraseUserRequest{User: "ann"}); err != nil || res.GetCode() != 0 || res.GetMessage() != "" {
		t.Fatalf("%v, %v", res, err)
	}
	if _, err := waiting.Recv(); !errors.Is(err, io.EOF) {
		t.Errorf("the reader is not made to read again: %v", err)
	}
	if _, again := read(); again.GetId() != first.GetId() || again.GetUser() != "ann" || again.GetName() != "" {
		t.Errorf("%v came again as %v", first, again)
	}
}

func TestEventsAreServedOnlyByLeader(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startSteadyCluster(t, 2)
	c.setWebhook(&rpc.Webhook{Name: "app", Url: "https://example.com"})
	start := func(webhook string, shard, queue uint32) *rpc.FollowStart {
		return &rpc.FollowStart{Webhook: webhook, Shard: shard, Queue: queue}
	}
	for _, x := range []struct {
		node  *node
		start *rpc.FollowStart
		code  codes.Code
		says  string
	}{
		{c.follows(1), start("app", 1, 0), codes.Unavailable, "ask the leader, \"" + c.leads(1).cfg.Node},
		{c.leads(1), start("map", 1, 0), codes.NotFound, "there is no webhook \"map\""},
		{c.leads(1), start("app", 1, 16), codes.InvalidArgument, "queues 0 to 15"},
		{c.leads(1), start("app", 0, 0), codes.InvalidArgument, "shard 0"},
		{c.leads(1), start("app", 99, 0), codes.InvalidArgument, "shard 99"},
	} {
		if _, err := c.follow(x.node, x.start).Recv(); status.Code(err) != x.code || !strings.Contains(err.Error(), x.says) {
			t.Errorf("%v: %v, want %v with %q", x.start, err, x.code, x.says)
		}
	}
	for _, role := range []pki.Role{pki.Edge, pki.Operator, pki.Core} {
		stream, err := rpc.NewEventsClient(c.dial(c.leads(1), role, "n1")).Follow(t.Context())
		if err == nil {
			_, err = stream.Recv()
		}
		if status.Code(err) != codes.PermissionDenied {
			t.Errorf("%s follows events: %v", role, err)
		}
	}
	stream := c.follow(c.leads(1), start("app", 1, 3))
	m, err := stream.Recv()
	if err != nil {
		t.Fatal(err)
	}
	if err := stream.Send(ack(m.GetAdmitted().GetCursor() + 1)); err != nil {
		t.Fatal(err)
	}
	if _, err := stream.Recv(); status.Code(err) != codes.InvalidArgument || !strings.Contains(err.Error(), "was acknowledged, but the last one") {
		t.Errorf("a cursor that was never sent is acknowledged: %v", err)
	}
	op := c.operator(c.nodes[0])
	last := c.follow(c.leads(1), start("app", 1, 3))
	if _, err := last.Recv(); err != nil {
		t.Fatal(err)
	}
	if res, err := op.DropWebhook(t.Context(), &rpc.RemoveWebhook{Name: "app"}); err != nil || res.GetCode() != 0 {
		t.Fatalf("%v, %v", res, err)
	}
	if _, err := last.Recv(); status.Code(err) != codes.NotFound {
		t.Errorf("the webhook was removed, and its stream ended with %v", err)
	}
}

func TestWebhookNeedsItsLevel(t *testing.T) {
	t.Parallel()
	c, n := startFirstRelease(t)
	res, err := c.operator(n).SetWebhook(t.Context(), &rpc.PutWebhook{Webhook: &rpc.Webhook{Name: "app", Url: "https://example.com"}})
	if err != nil || protocol.Code(res.GetCode()) != protocol.Forbidden || !strings.Contains(res.GetMessage(), "upgrade all core nodes") {
		t.Fatalf("%v, %v", res, err)
	}
}

func TestDeliveredEventsAreDeletedOnAllNodes(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2)
	c.setWebhook(&rpc.Webhook{Name: "app", Url: "https://example.com", Events: rpc.EventTypes()})
	c.setWebhook(&rpc.Webhook{Name: "other", Url: "https://example.com", Events: rpc.EventTypes(), Rooms: []string{"no such room"}})
	kept := func(n *node) int { return n.stored(1, 'o') } // references to events
	e := c.attach(c.nodes[0], 7, 1)
	room := roomOf(t, e.welcome.GetState(), 1, "lobby")
	for i := range 250 {
		e.publish(room, fmt.Sprint("user", i%50), fmt.Sprint("k", i), fmt.Sprint("m", i))
	}
	_ = e.published()
	eventually(t, "the follower keeps the events", func() bool { return kept(c.follows(1)) > 0 })
	ctx, cancel := context.WithCancel(t.Context())
	r, wait := c.receive(ctx, "app")
	_, waitOther := c.receive(ctx, "other")
	defer func() { cancel(); wait(); waitOther() }()
	for _, n := range c.nodes {
		eventually(t, "all events are delivered and deleted", func() bool { return len(r.events(room)) == 250 && kept(n) == 0 })
	}
}

// The user has no message, and there are more rooms than one call searches.
func TestErasureIsAnnouncedOnceAcrossLeaders(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startCluster(t, 3)
	c.awaitLevel(rpc.Level)
	c.setWebhook(&rpc.Webhook{Name: "app", Url: "https://example.com", Events: []string{rpc.EventMessagePurged}})
	leader, follower := c.roles(1)
	e := c.attach(follower, 7, 1)
	for i := range 520 {
		e.publish(roomOf(t, e.welcome.GetState(), 1, fmt.Sprintf("a%d-", i)), "ann", "k", "hello")
	}
	_ = e.published()

	erase := func(user string) (calls int) {
		for req := (&rpc.EraseUserRequest{User: user, Reason: "on request"}); calls == 0 || req.Cursor != ""; calls++ {
			await.Success(t, "a page is erased", func() error {
				res, err := c.operator(follower).EraseUser(t.Context(), req)
				if err != nil || res.GetCode() != 0 {
					return errors.Join(err, fmt.Errorf("the response is %v", res))
				}
				req.Cursor = res.GetCursor()
				return nil
			})
		}
		return calls
	}
	if calls := erase("eve"); calls < 2 {
		t.Fatalf("the erasure took %d call, want several", calls)
	}

	// Nothing is delivered yet. The second erasure marks the end of the first one's events.
	leader.kill(t)
	ctx, cancel := context.WithCancel(t.Context())
	otherShard, waitForOther := c.receiveShard(ctx, "app", 2)
	erase("last")
	r, wait := c.receive(ctx, "app")
	eventually(t, "both erasures are announced", func() bool { return slices.Contains(r.events(""), rpc.EventUserErased+" last") })
	cancel()
	wait()
	waitForOther()

	if copies := otherShard.events(""); len(copies) > 0 {
		t.Errorf("shard 2 has the events %q, want none", copies)
	}

	got := r.order[""][0]
	want := &rpc.RoomEvent{Id: got.GetId(), TimeMs: got.GetTimeMs(), Type: rpc.EventUserErased, User: "eve", Rooms: "*", Actor: "operator"}
	if !proto.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if next := r.order[""][1]; next.GetUser() != "last" {
		t.Errorf("the next event is %v, want that of the second erasure", next)
	}
}
