package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/cluster/idle"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// twoRegions are a core node and an edge in each of eu and us. The edges are not started yet.
// scout is the identity of one more edge, which the test simulates.
func twoRegions(t *testing.T, edge ...string) (c *rig.Cluster, scout *pki.Credentials) {
	t.Helper()
	c = rig.NewCluster(t, rig.Binary(t))
	for i, region := range []string{"eu", "us"} {
		c.AddCore(t, "core-"+region, "--region", region, "--survive", "zone")
		tcp := rig.FreeAddress(t)
		flags := append([]string{"--region", region, "--listen-http", rig.FreeAddress(t), "--listen-tcp", tcp}, edge...)
		c.Edges = append(c.Edges, c.NewEdge(t, "edge-"+region, c.Addresses[i:], flags...))
		c.Endpoints = append(c.Endpoints, "tcp://"+tcp)
	}
	c.Cores[0].Args = append(c.Cores[0].Args, "--join", c.Addresses[1], "--bootstrap")
	c.Cores[1].Args = append(c.Cores[1].Args, "--join", c.Addresses[0])
	rig.Launch(t, c.Cores...)
	return c, rig.Issue(t, c.CA, pki.Edge, "edge-scout", "")
}

// startIdler connects a client that sends nothing. The returned function reports what it knows about its network.
func startIdler(t *testing.T, c *rig.Cluster, edge int) (known func() client.IdleLimits, leave func()) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), rig.Timeout)
	defer cancel()
	conn, err := client.Dial(ctx, client.Config{
		Endpoints: []string{c.Endpoints[edge]}, Background: true, SingleConnection: true, Network: "wifi",
		Token: func(context.Context) (string, error) { return c.Token("ann") },
	})
	if err != nil {
		t.Fatal(err)
	}
	leave = func() { _ = conn.Close() }
	t.Cleanup(leave)
	return conn.IdleLimits, leave
}

// shares acts as an edge: it reports classes to a core node, and fetches all changes since the
// previous call.
type shares struct {
	core            rpc.CoreClient
	memory, version uint64
}

func openShares(t *testing.T, c *rig.Cluster, core int, as *pki.Credentials) *shares {
	t.Helper()
	conn, err := rig.DialCore(c.Addresses[core], as.ClientConfig(pki.Core, "h2"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return &shares{core: rpc.NewCoreClient(conn)}
}

func (s *shares) exchange(t *testing.T, tell []*rpc.HeartbeatClass) (classes int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), rig.Timeout)
	defer cancel()
	for more := true; more; {
		n := min(len(tell), rpc.MaxHeartbeatShare)
		known, err := s.core.ShareHeartbeats(ctx, &rpc.HeartbeatShare{Classes: tell[:n], Memory: s.memory, Version: s.version})
		if err != nil {
			t.Fatal(err)
		}
		if got := len(known.GetClasses()); got > rpc.MaxHeartbeatShare {
			t.Fatalf("%d classes come at once, want at most %d", got, rpc.MaxHeartbeatShare)
		}
		tell, classes = tell[n:], classes+len(known.GetClasses())
		s.memory, s.version = known.GetMemory(), known.GetVersion()
		more = known.GetMore() || len(tell) > 0
	}
	return classes
}

// What clients in one region have found out about a network is available to an edge in another
// region when it starts or restarts. Only changes are sent, for a bounded number of networks at
// a time.
func TestLongRegionsLearnFromEachOtherWhatNetworksAllow(t *testing.T) {
	need.Tier(t, need.Long)
	t.Parallel()
	const longest, network = 3 * time.Second, "AS64500"
	c, scout := twoRegions(t, "--heartbeat-floor", "1s", "--heartbeat-cap", longest.String(), "--heartbeat-networks", "127.0.0.0/8="+network)
	rig.Launch(t, c.Edges[0])

	const many = 2*rpc.MaxHeartbeatShare + 100
	var tell []*rpc.HeartbeatClass
	for i := range many {
		var counts idle.Counts
		counts.Observe(time.Minute, false, idle.Unit, time.Now())
		tell = append(tell, &rpc.HeartbeatClass{Class: idle.Class{Network: fmt.Sprint("AS", i)}.String(), Counts: counts.Append(nil)})
	}
	openShares(t, c, 0, scout).exchange(t, tell)

	first, _ := startIdler(t, c, 0)
	for end := time.Now().Add(rig.Timeout); first().Proven < longest; time.Sleep(50 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("the first client knows %+v", first())
		}
	}
	type class struct {
		Survives float64 `json:"survives_seconds"`
	}
	seen := func() (classes []class) {
		if err := json.Unmarshal([]byte(c.CLI(t, 1).Run(t, "heartbeat", "classes", "-o", "json", network)), &classes); err != nil {
			t.Fatal(err)
		}
		return classes
	}
	const reported = 2 * time.Minute // an edge reports to its core node at least once a minute, and that node to the others
	for end := time.Now().Add(reported + rig.Timeout); len(seen()) == 0; time.Sleep(time.Second) {
		if time.Now().After(end) {
			t.Fatal("the other region's core node does not hear of it")
		}
	}
	if s := seen()[0].Survives; s < 2.8 || s > 3.3 {
		t.Errorf("there connections survive %v s, want nearly %v", s, longest)
	}

	there := openShares(t, c, 1, scout)
	n := 0
	for end := time.Now().Add(rig.Timeout); n < many+1 && time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		n += there.exchange(t, nil)
	}
	if n != many+1 {
		t.Errorf("the other region tells of %d networks, want %d", n, many+1)
	}
	if n := there.exchange(t, tell[:1]); n != 1 {
		t.Errorf("%d networks come again for one that is new", n)
	}

	for _, how := range []string{"starts", "starts again"} {
		rig.Launch(t, c.Edges[1])
		var known client.IdleLimits
		for end := time.Now().Add(rig.Timeout); known.Proven < longest*8/10; time.Sleep(200 * time.Millisecond) {
			if time.Now().After(end) {
				t.Fatalf("an edge of the other region %s, and its clients begin with %+v", how, known)
			}
			limits, leave := startIdler(t, c, 1)
			known = limits() // before its first heartbeat
			leave()
		}
		c.Edges[1].Kill()
	}
}
