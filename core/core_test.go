package core_test

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/wire"
)

func decodeBatch(t testing.TB, records []byte) *wire.Batch {
	t.Helper()
	b := &wire.Batch{}
	if err := proto.Unmarshal(records, b); err != nil {
		t.Fatal(err)
	}
	return b
}

// roomOf returns a room name that belongs to a shard.
func roomOf(t testing.TB, e *rpc.ControlState, shard uint32, name string) string {
	t.Helper()
	for i := range 1000 {
		room := fmt.Sprintf("%s-%d", name, i)
		if s, ok := rpc.ShardOf(e, room); ok && s == shard {
			return room
		}
	}
	t.Fatal("found no name for this shard")
	return ""
}

func TestSingleNodePublishesAndFeeds(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	e := c.attach(c.nodes[0], 7, 1)
	room := roomOf(t, e.welcome.GetState(), 1, "lobby")
	f := c.feed(c.nodes[0], 7)
	f.subscribe(room, 0, 0, 0) // before it exists
	var want []string
	for i := range 100 {
		want = append(want, fmt.Sprint("m", i))
		e.publish(room, "ann", fmt.Sprint("k", i), want[i])
		if i == 9 || i == 19 {
			_ = e.published()
		}
		if i == 9 {
			if s := f.subscribed(); s.GetEpoch() == 0 || s.GetSurvive() != "zone" {
				t.Fatalf("subscribed: %v", s)
			}
		}
	}
	results := e.published()
	if len(results) != 100 {
		t.Fatalf("%d results for 100 publishes", len(results))
	}
	for i, r := range results {
		if r.GetCode() != 0 || r.GetSeq() != uint64(i+1) {
			t.Fatalf("result %d: %v", i, r)
		}
	}
}

func TestPublishThroughAFollowerSurvivesTheLeader(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startSteadyCluster(t, 3)
	leader, follower := c.roles(1)
	e := c.attach(follower, 7, 1)
	room := roomOf(t, e.welcome.GetState(), 1, "lobby")
	f := c.feed(follower, 7)
	e.publish(room, "ann", "first", "first")
	_ = e.published()
	f.subscribe(room, 0, 0, 10)
	if s := f.subscribed(); s.GetSurvive() != "region" {
		t.Fatalf("there are voters in three regions, but the room survives %q", s.GetSurvive())
	}
	var want []string
	for i := range 300 {
		if i == 150 {
			leader.kill(t)
		}
		want = append(want, fmt.Sprint("m", i))
		e.publish(room, fmt.Sprint("user", i%100), fmt.Sprint("k", i), want[i])
	}
	results := e.published()
	var last uint64
	for i, r := range results {
		if r.GetCode() != 0 || r.GetSeq() <= last {
			t.Fatalf("result %d after seq %d: %v", i, last, r)
		}
		last = r.GetSeq()
	}
	if len(results) != 301 || last != 301 {
		t.Fatalf("%d results, the last with seq %d; want 301", len(results), last)
	}
	if e.resets == 0 {
		t.Error("the leader was killed and no lane was reset")
	}
	if got := f.texts(room, 1, 301); !slices.Equal(got[1:], want) {
		t.Fatalf("the feed lost, doubled or reordered messages: %v", got)
	}
	c.start(leader)
	c.ready(leader)
	head, err := rpc.NewCoreClient(c.dial(leader, "edge", "edge")).Head(t.Context(), &rpc.HeadRequest{Room: room})
	if err != nil || head.GetHead() != 301 {
		t.Fatalf("head %v, %v", head, err)
	}
}

func TestSecondAttachFencesTheFirst(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	first := c.attach(c.nodes[0], 7, 1)
	_ = first.published()
	second := c.attach(c.nodes[0], 7, 1)
	if err := <-first.ended; !errors.Is(err, io.EOF) { // no error, because a service mesh would count an error against the node
		t.Fatalf("first attach ended with %v", err)
	}
	_ = second.published() // after a reset, because the first attach has used generation 1
	stranger := rpc.NewCoreClient(c.dial(c.nodes[0], "edge", "mallory"))
	stream, err := stranger.Attach(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if err := stream.Send(&rpc.AttachRequest{Frame: &rpc.AttachRequest_Hello{Hello: &rpc.Edge{Incarnation: 7, Name: "x", Region: "r"}}}); err != nil {
		t.Fatal(err)
	}
	if _, err := stream.Recv(); status.Code(err) != codes.PermissionDenied {
		t.Fatalf("another identity took over the incarnation: %v", err)
	}
}

func TestAttachedEdgesAreInTheControlState(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	e := c.attach(c.nodes[0], 7, 1)
	edges := func() int {
		state, _ := c.nodes[0].State()
		return len(state.GetEdges())
	}
	eventually(t, "the edge is in the control state", func() bool { return edges() == 1 })
	c.attach(c.nodes[0], 8, 1) // a change that cannot be in the first edge's welcome
	eventually(t, "the edge receives the new state", func() bool { e.mu.Lock(); defer e.mu.Unlock(); return len(e.state.GetEdges()) == 2 })
	if err := e.stream.CloseSend(); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the edge has left the control state", func() bool { return edges() == 1 })
}

// An edge that sends nothing must still receive heartbeats from its node.
func TestIdleEdgeReceivesHeartbeats(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	e := c.attach(c.nodes[0], 7, 1)
	if e.welcome.GetBeatMs() == 0 {
		t.Fatal("the welcome has no heartbeat interval")
	}
	eventually(t, "the edge receives three heartbeats", func() bool { e.mu.Lock(); defer e.mu.Unlock(); return e.beats >= 3 })
}

func TestExpiredDeadlinesAreNotAppended(t *testing.T) {
	c := startCluster(t, 1)
	e := c.attach(c.nodes[0], 7, 1)
	room := roomOf(t, e.welcome.GetState(), 1, "lobby")
	e.send(publishCommand(t, room, "ann", "k1", "late", 1), publishCommand(t, room, "ann", "k2", "in time", 0))
	results := e.published()
	if code := protocol.Code(results[0].GetCode()); code != protocol.Expired {
		t.Fatalf("expired publish: %v", code)
	}
	if results[1].GetSeq() != 1 {
		t.Fatalf("the expired publish was given a seq: %v", results[1])
	}
}

// Old edges do not know the shard's time. They send deadlines by their own clock, which may be wrong, so these
// deadlines must be ignored.
func TestDeadlinesByWallClockDecideNothing(t *testing.T) {
	c := startCluster(t, 2)
	for i, n := range c.nodes { // one node leads, the other one relays
		e := c.attach(n, 7+uint64(i), 1)
		e.old = true
		room := roomOf(t, e.welcome.GetState(), 1, "lobby")
		hourAgo := time.Now().Add(-time.Hour).UnixMilli()
		e.send(publishCommand(t, room, "ann", n.cfg.Node, "in time", hourAgo),
			moderateCommand(t, &rpc.Moderate{Room: room, Actor: "mod", Rank: 2, Action: "mute", User: "bob", DeadlineMs: hourAgo}))
		for i, r := range e.published() {
			if r.GetCode() != 0 {
				t.Errorf("through %s, command %d: %s", n.cfg.Node, i, protocol.Code(r.GetCode()))
			}
		}
	}
}

func TestAcknowledgedMessagesSurviveFullClusterCrash(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startCluster(t, 3)
	e := c.attach(c.nodes[0], 7, 1)
	room := roomOf(t, e.welcome.GetState(), 1, "lobby")
	for i := range 100 {
		e.publish(room, fmt.Sprint("user", i%20), fmt.Sprint("k", i), fmt.Sprint("m", i+1))
	}
	epoch := e.published()[0].GetEpoch()
	c.restart(c.nodes...)
	again := c.attach(c.nodes[2], 8, 1)
	for i := 90; i < 110; i++ { // the last ten are retries, and ten are new
		again.publish(room, fmt.Sprint("user", i%20), fmt.Sprint("k", i), fmt.Sprint("m", i+1))
	}
	for i, r := range again.published() {
		publish := fmt.Sprint("publish ", 90+i)
		mustEqual(t, publish+": code", r.GetCode(), 0)
		mustEqual(t, publish+": seq", r.GetSeq(), uint64(91+i))
		mustEqual(t, publish+": duplicate", r.GetDuplicate(), i < 10)
		mustEqual(t, publish+": epoch", r.GetEpoch(), epoch)
	}
	f := c.feed(c.nodes[1], 8)
	f.subscribe(room, epoch, 0, 0)
	for i, text := range f.texts(room, 1, 110) {
		if text != fmt.Sprint("m", i+1) {
			t.Fatalf("message %d is %q", i+1, text)
		}
	}
}

func TestDamagedMemberFileStopsNode(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	n := c.nodes[0]
	n.kill(t)
	if err := os.WriteFile(filepath.Join(n.cfg.Data, "MEMBER"), []byte(`{"node":`), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := core.Start(t.Context(), n.cfg, core.Options{Credentials: c.credentials(pki.Core, "n1")}); err == nil || !strings.Contains(err.Error(), "MEMBER") {
		t.Fatalf("started with %v", err)
	}
	other := n.cfg
	other.Node = "n2"
	if _, err := core.Start(t.Context(), other, core.Options{Credentials: c.credentials(pki.Core, "n1")}); err == nil {
		t.Fatal("n2 started with n1's certificate")
	}
	other = core.Default()
	if err := other.Validate(); err == nil || !strings.Contains(err.Error(), "node") {
		t.Fatalf("a node without a name is valid: %v", err)
	}
}
