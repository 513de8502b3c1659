package edgenode

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/wire"
)

func inState(name, state string) *rpc.Region { return &rpc.Region{Name: name, State: state} }

func isReconnect(f *wire.ServerFrame) bool { return f.GetReconnect() != nil }

func TestDrainedRegionRedirectsClients(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	core := startCore(t)
	e := startEdge(t, core)
	core.PutEdge(&rpc.Edge{Incarnation: 7, Name: "edge-2", Region: "eu", Endpoints: []string{"ws://eu.example"}})
	var all []*peer
	for i := range 10 {
		all = append(all, enter(t, e, "ws-proto", fmt.Sprint("user-", i)))
	}

	// There is no other region with an edge yet: the clients stay, and more may connect.
	core.PutRegions(inState("eu", rpc.RegionDraining))
	await.True(t, "the edge has received the region's state", func() bool { return len(e.core.State().GetRegions()) == 1 })
	all = append(all, enter(t, e, "tcp", "late"))
	if err := e.RedirectsClients(); err != nil {
		t.Errorf("the only region redirects its clients: %v", err)
	}

	core.PutEdge(&rpc.Edge{Incarnation: 8, Name: "edge-3", Region: "us", Endpoints: []string{"ws://us.example"}})
	await.True(t, "the edge redirects its clients", func() bool { return e.RedirectsClients() != nil })
	if e.Ready() != nil {
		t.Error("the edge is not ready because its region is being drained")
	}
	id := all[0].send(publish("lobby", "k", "in flight"))
	if all[0].reply(id).GetPublished() == nil {
		t.Error("a publish during the drain was not answered")
	}
	for i, c := range all {
		f := c.wait("reconnect", isReconnect).GetReconnect()
		if list := f.GetEndpoints(); len(list) != 1 || list[0] != "ws://us.example" {
			t.Errorf("client %d got the endpoints %v", i, list)
		}
	}
	if got := dial(t, e, "tcp").closedWith(protocol.CloseDraining); !slices.Equal(got.GetReconnect().GetEndpoints(), []string{"ws://us.example"}) {
		t.Errorf("a new client got %v", got)
	}
	for _, c := range all[1:] {
		_ = c.conn.Close() // as if it had moved
	}
	if got := all[0].closed(); protocol.Code(got.GetCode()) != protocol.CloseDraining || len(got.GetReconnect().GetEndpoints()) != 1 {
		t.Errorf("the client that stayed was closed with %v", got)
	}
	reported := func() *rpc.Edge { return core.Edge(e.core.Incarnation()) }
	promptly(t, "core knows that no client is left", func() bool { return reported().GetDraining() && reported().GetSessions() == 0 })

	core.PutRegions()
	await.True(t, "the region is back in service", func() bool { return e.RedirectsClients() == nil && !reported().GetDraining() })
	back := enter(t, e, "ws-json", "ann")
	back.join("lobby")
	if back.call(publish("lobby", "k2", "back")).GetPublished() == nil {
		t.Error("the edge does not accept publishes")
	}
}

func TestRestoredRegionKeepsRemainingClients(t *testing.T) {
	skipIfShort(t, "waits for timers")
	t.Parallel()
	core := startCore(t)
	e := startEdge(t, core, func(c *Config) { c.Drain = time.Hour })
	core.PutEdge(&rpc.Edge{Incarnation: 8, Name: "edge-3", Region: "us", Endpoints: []string{"ws://us.example"}})
	first, second := enter(t, e, "tcp", "ann"), enter(t, e, "tcp", "bob")
	core.PutRegions(inState("eu", rpc.RegionDraining))
	await.True(t, "the edge redirects its clients", func() bool { return e.RedirectsClients() != nil })
	promptly(t, "a client is asked to move", func() bool { return len(first.received(isReconnect))+len(second.received(isReconnect)) > 0 })
	core.PutRegions(inState("eu", rpc.RegionActive))
	await.True(t, "the region is back in service", func() bool { return e.RedirectsClients() == nil })
	for range 2 { // the second time during another drain
		for _, c := range []*peer{first, second} {
			if c.call(ping()).GetPong() == nil {
				t.Error("a client was disconnected")
			}
		}
		core.PutRegions(inState("eu", rpc.RegionLost))
		await.True(t, "the region is lost", func() bool { return e.RedirectsClients() != nil })
	}
}

func TestLimitedDrainMovesOnlyItsQuota(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	core := startCore(t)
	e := startEdge(t, core, func(c *Config) { c.Drain = 100 * time.Millisecond })
	core.PutEdge(&rpc.Edge{Incarnation: 7, Name: "full", Region: "us", Endpoints: []string{"ws://full.example"}})
	core.PutEdge(&rpc.Edge{Incarnation: 8, Name: "free", Region: "us", Endpoints: []string{"ws://free.example"}})
	core.SetDrainQuota(&rpc.DrainQuota{Limited: true})
	core.PutRegions(inState("eu", rpc.RegionDraining))
	await.True(t, "the drain is limited", e.router.DrainLimited)
	var all []*peer
	for i := range 10 {
		all = append(all, enter(t, e, "tcp", fmt.Sprint("user-", i)))
	}
	requests := func() (list []*wire.ServerFrame) {
		for _, c := range all {
			list = append(list, c.received(isReconnect)...)
		}
		return list
	}
	core.SetDrainQuota(&rpc.DrainQuota{Limited: true, Clients: 3, Targets: []uint64{8}})
	await.True(t, "three clients are asked to move", func() bool { return len(requests()) >= 3 })

	core.SetDrainQuota(&rpc.DrainQuota{Targets: []uint64{8}}) // the rest seem to fit, because us has not reported yet
	time.Sleep(500 * time.Millisecond)                        // nothing may happen
	askedToMove := len(requests())
	if askedToMove != 3 {
		t.Errorf("askedToMove: got %v, want 3", askedToMove)
	}
	if got := e.RedirectsClients(); got != nil {
		t.Errorf("RedirectsClients(): got %v, want nil", got)
	}
	if core.Edge(e.core.Incarnation()).GetDraining() {
		t.Error("core.Edge(e.core.Incarnation()).Draining: got true, want false")
	}

	if urls := requests()[0].GetReconnect().GetEndpoints(); urls[0] != "ws://free.example" || slices.Contains(urls, "ws://full.example") {
		t.Errorf("a client was sent to %v", urls)
	}

	core.SetDrainQuota(&rpc.DrainQuota{Limited: true})
	core.PutRegions(inState("eu", rpc.RegionLost))
	await.True(t, "a lost region asks all clients to move", func() bool { return len(requests()) >= 13 })
}

// The spare capacity elsewhere goes up and down while edges start there, and while the clients of a lost region arrive.
func TestEdgeReportsDrainThatWasLimitedInBetween(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	core := startCore(t)
	e := startEdge(t, core, func(c *Config) { c.Drain = 100 * time.Millisecond })
	core.PutEdge(&rpc.Edge{Incarnation: 8, Name: "free", Region: "us", Endpoints: []string{"ws://free.example"}})
	client := enter(t, e, "tcp", "ann")
	reportsDraining := func() bool { return core.Edge(e.core.Incarnation()).GetDraining() }

	core.PutRegions(inState("eu", rpc.RegionDraining))
	await.True(t, "the client is asked to move", func() bool { return len(client.received(isReconnect)) == 1 })

	core.SetDrainQuota(&rpc.DrainQuota{Limited: true, Clients: 1, Targets: []uint64{8}})
	await.True(t, "the client is asked again, within the quota", func() bool { return len(client.received(isReconnect)) == 2 })
	await.True(t, "core knows that the edge accepts clients", func() bool { return !reportsDraining() })

	_ = client.conn.Close() // as if it had moved
	core.SetDrainQuota(&rpc.DrainQuota{Targets: []uint64{8}})
	await.True(t, "core knows that the edge redirects clients", reportsDraining)
}
