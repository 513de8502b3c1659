package edges_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	edgenode "github.com/barrage-im/barrage/edge-node"
	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/wire"
)

func TestCostsWithManyEdges(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	manyEdges(t, 1, 30, 1, 0)
}

// The four cases have every pair of values.
func TestLongCostsWithManyEdges(t *testing.T) {
	need.Tier(t, need.Long)
	for _, c := range []struct {
		edges, history int
		roundTrip      time.Duration
	}{{30, 1, 0}, {30, 100, far}, {300, 1, far}, {300, 100, 0}} {
		t.Run(fmt.Sprintf("%d edges, %d times the history, at %s", c.edges, c.history, c.roundTrip), func(t *testing.T) {
			manyEdges(t, 3, c.edges, c.history, c.roundTrip)
		})
	}
}

// The bounds are the same for every number of edges, amount of history and distance.
func manyEdges(t *testing.T, nodes, n, history int, roundTrip time.Duration) {
	const (
		renewal     = 5 * time.Second // of leases
		idleEntries = 2 * 2           // per second: two for control, and two for the rooms' shard
		changeBytes = 600
		busyBlocks  = 40 // per second
	)
	c := startCluster(t, nodes)
	policies := []*rpc.Policy{{Pattern: "busy", PublishRate: 100_000, PublishBurst: 100_000}, {Pattern: "lobby", PublishRate: 100_000, PublishBurst: 100_000, RetainMessages: 100_000, RetainBytes: 1 << 30}}
	for i := range 200 {
		policies = append(policies, &rpc.Policy{Pattern: fmt.Sprintf("channel-%d:*", i), Moderators: []string{"ann", "bob"}})
	}
	c.setPolicies(policies...)
	writer := c.startLight(n+1, 0).connected()
	await.True(t, "the policies are in force", func() bool {
		writer.publish("lobby", "bob", -1)
		writer.pending.Wait()
		return must(c.operator.ShowRoom(t.Context(), &rpc.HeadRequest{Room: "lobby"}))(t).GetPolicy().GetRetainMessages() > 1000
	})
	for i := range history { // each time 200 messages and 10 sanctions
		for j := range 200 {
			writer.publish("lobby", "bob", 200*i+j)
		}
		writer.pending.Wait()
	}
	writer.banMany("lobby", 10*history)
	writer.Close()
	e := c.startEdge(roundTrip)
	var edges []*lightEdge
	var feeds []*countingFeed
	spread := time.NewTicker(renewal / time.Duration(n)) // edges renew their leases at different times
	defer spread.Stop()
	for i := range n {
		<-spread.C
		edges, feeds = append(edges, c.startLight(i, roundTrip)), append(feeds, &countingFeed{room: "busy"})
		edges[i].Enter("busy", "ann", "", nil)
		edges[i].Subscribe("busy", feeds[i])
	}
	allKnow := func(count int) {
		await.True(t, "all edges know each other", func() bool {
			return !slices.ContainsFunc(edges, func(e *lightEdge) bool { return len(e.State().GetEdges()) != count })
		})
	}
	allKnow(n + 1)
	await.True(t, "all edges have the room's feed", func() bool {
		return !slices.ContainsFunc(feeds, func(f *countingFeed) bool { return f.epoch.Load() == 0 })
	})
	await.Success(t, "the room has a member from each edge", func() error {
		if members := c.members(); members != uint64(n) {
			return fmt.Errorf("it has %d, want %d", members, n)
		}
		return nil
	})

	began := time.Now()
	before, _ := c.totals()
	<-time.After(renewal)
	after, _ := c.totals()
	seconds := time.Since(began).Seconds()
	t.Logf("idle: %.1f log entries a second", float64(after-before)/seconds)
	if limit := idleEntries * (seconds + 2); float64(after-before) > limit {
		t.Errorf("idle edges have caused %d log entries in %.1f s, want at most %.0f", after-before, seconds, limit)
	}

	viewer := e.connect("viewer")
	viewer.join(&wire.Join{Room: "lobby"})
	cheap := func(what string, f func()) {
		all, beyondIdle := e.cost(f)
		t.Logf("%s: %d bytes to an edge", what, all)
		if beyondIdle > changeBytes {
			t.Errorf("%s costs an edge %d bytes, want at most %d", what, beyondIdle, changeBytes)
		}
	}
	muted := func(f *wire.ServerFrame) bool { return f.GetRoom().GetRights().GetMute() != nil }
	cheap("a mute", func() {
		edges[0].moderate(&rpc.Moderate{Room: "lobby", Action: protocol.Mute, User: "viewer"})
		viewer.next(muted)
	})
	cheap("an edge that comes and goes", func() {
		another := c.startLight(n, 0)
		allKnow(n + 2)
		another.Close()
		allKnow(n + 1)
	})

	const messages = 200
	began = time.Now()
	for i := range messages {
		edges[0].publish("busy", "ann", i)
		<-time.After(2 * time.Millisecond)
	}
	var blocks uint64
	for _, f := range feeds {
		await.True(t, "the edge has all messages", func() bool { return f.head.Load() == messages })
		blocks = max(blocks, f.blocks.Load())
	}
	seconds = time.Since(began).Seconds()
	t.Logf("a busy room: %d blocks to an edge in %.1f s", blocks, seconds)
	if limit := busyBlocks*seconds + 5; float64(blocks) > limit {
		t.Errorf("a busy room has sent %d blocks to an edge in %.1f s, want at most %.0f", blocks, seconds, limit)
	}
}

func TestRoomWithManySanctions(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	manySanctions(t, 5000)
}

func TestFullSizeRoomWithManySanctions(t *testing.T) {
	need.Tier(t, need.Full)
	manySanctions(t, 99_999)
}

func manySanctions(t *testing.T, n int) {
	c := startCluster(t, 1)
	moderator := c.startLight(0, 0).connected()
	moderator.banMany("lobby", n)
	e := c.startEdge(0, func(cfg *edgenode.Config) { cfg.CoreAge = 2 * time.Second })

	last := e.connect(fmt.Sprintf("spammer-%06d", n-1))
	last.sendJoin(&wire.Join{Room: "lobby"})
	if f := last.reply(); protocol.Code(f.GetError().GetCode()) != protocol.Banned {
		t.Errorf("the first join is of the user on the last page, and gets %v", f)
	}
	viewer := e.connect("viewer")
	all, _ := e.cost(func() {
		viewer.join(&wire.Join{Room: "lobby"})
		links := e.metric("core_handovers_total")
		await.True(t, "the edge has renewed its link twice", func() bool { return e.metric("core_handovers_total") >= links+2 })
		moderator.publish("lobby", "mia", 1)
		viewer.next(func(f *wire.ServerFrame) bool { return f.GetBatch() != nil })
	})
	t.Logf("a join and two new links: %d bytes", all)
	if all > 100_000 { // the list has 30 bytes for each sanction
		t.Errorf("a join and two new links have cost %d bytes", all)
	}
	moderator.moderate(&rpc.Moderate{Room: "lobby", Action: protocol.Mute, User: "viewer"})
	viewer.next(func(f *wire.ServerFrame) bool { return f.GetRoom().GetRights().GetMute() != nil })

	wide := &rpc.Moderate{Room: "lob*", Action: protocol.Mute, User: "spammer-001999"} // the last user of the first page
	if res := must(c.operator.ModerateRoom(t.Context(), wide))(t); res.GetResult().GetCode() != 0 {
		t.Fatal(res)
	}
	await.True(t, "the pages list every sanction", func() bool {
		return len(must(service.ReadModeration(t.Context(), c.operator, "lobby", ""))(t).Sanctions) == n+2
	})
	if page := must(c.operator.RoomModeration(t.Context(), &rpc.HeadRequest{Room: "lobby", Limit: 10}))(t); len(page.GetSanctions()) != 10 || page.GetCursor() != "spammer-000009" {
		t.Errorf("the first page is %v", page)
	}
}
