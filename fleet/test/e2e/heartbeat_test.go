package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/ops/need"
	"github.com/barrage-im/barrage/protocol/peer/idle"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// twoRegions are a core node and an edge in each of eu and us. The edges are not started yet.
// scout is the identity of one more edge, which the test simulates.
func twoRegions(t *testing.T, edge ...string) (c *cluster, scout *pki.Credentials) {
	t.Helper()
	bin, c := barrage(t, ""), newCluster(t, time.Now())
	var at []string
	for range 10 {
		at = append(at, freeAddress(t))
	}
	c.addresses = at[:2]
	for i, region := range []string{"eu", "us"} {
		core, edgeName := "core-"+region, "edge-"+region
		_, coreTLS := c.issue(t, pki.Core, core)
		_, edgeTLS := c.issue(t, pki.Edge, edgeName)
		args := []string{
			"core", "--node", core, "--region", region, "--listen", at[i], "--join", at[1-i], "--data", filepath.Join(c.dir, core),
			"--tls", coreTLS, "--ops-listen", at[2+i], "--survive", "zone",
		}
		if i == 0 {
			args = append(args, "--bootstrap")
		}
		c.cores = append(c.cores, newProcess(t, core, bin, at[2+i], args...))
		c.edges = append(c.edges, newProcess(t, edgeName, bin, at[4+i], append([]string{
			"edge-node", "--name", edgeName, "--region", region, "--core", at[i], "--tls", edgeTLS,
			"--listen-http", at[6+i], "--listen-tcp", at[8+i], "--ops-listen", at[4+i], "--auth-keys", "EdDSA:" + c.publicFile,
		}, edge...)...))
		c.endpoints = append(c.endpoints, "tcp://"+at[8+i])
	}
	launch(t, c.cores...)
	return c, issue(t, c.ca, pki.Edge, "edge-scout", "")
}

// idles connects a client that sends nothing. The returned function reports what it knows about its network.
func (c *cluster) idles(t *testing.T, edge int) (known func() client.IdleLimits, leave func()) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), settle)
	defer cancel()
	conn, err := client.Dial(ctx, client.Config{
		Endpoints: []string{c.endpoints[edge]}, Background: true, SingleConnection: true, Network: "wifi",
		Token: func(context.Context) (string, error) { return c.token("ann") },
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

func (c *cluster) shares(t *testing.T, core int, as *pki.Credentials) *shares {
	t.Helper()
	conn, err := dialCore(c.addresses[core], as.ClientConfig(pki.Core, "h2"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return &shares{core: rpc.NewCoreClient(conn)}
}

func (s *shares) exchange(t *testing.T, tell []*rpc.HeartbeatClass) (classes int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), settle)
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
	launch(t, c.edges[0])

	const many = 2*rpc.MaxHeartbeatShare + 100
	var tell []*rpc.HeartbeatClass
	for i := range many {
		var counts idle.Counts
		counts.Observe(time.Minute, false, idle.Unit, time.Now())
		tell = append(tell, &rpc.HeartbeatClass{Class: idle.Class{Network: fmt.Sprint("AS", i)}.String(), Counts: counts.Append(nil)})
	}
	c.shares(t, 0, scout).exchange(t, tell)

	first, _ := c.idles(t, 0)
	for end := time.Now().Add(settle); first().Proven < longest; time.Sleep(50 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("the first client knows %+v", first())
		}
	}
	type class struct {
		Survives float64 `json:"survives_seconds"`
	}
	seen := func() (classes []class) {
		if err := json.Unmarshal([]byte(c.command(t, 1).run(t, "heartbeat", "classes", "-o", "json", network)), &classes); err != nil {
			t.Fatal(err)
		}
		return classes
	}
	const told = 2 * time.Minute // an edge reports to its core node at least once a minute, and that node to the others
	for end := time.Now().Add(told + settle); len(seen()) == 0; time.Sleep(time.Second) {
		if time.Now().After(end) {
			t.Fatal("the other region's core node does not hear of it")
		}
	}
	if s := seen()[0].Survives; s < 2.8 || s > 3.3 {
		t.Errorf("there connections survive %v s, want nearly %v", s, longest)
	}

	there := c.shares(t, 1, scout)
	n := 0
	for end := time.Now().Add(settle); n < many+1 && time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		n += there.exchange(t, nil)
	}
	if n != many+1 {
		t.Errorf("the other region tells of %d networks, want %d", n, many+1)
	}
	if n := there.exchange(t, tell[:1]); n != 1 {
		t.Errorf("%d networks come again for one that is new", n)
	}

	for _, how := range []string{"starts", "starts again"} {
		launch(t, c.edges[1])
		var known client.IdleLimits
		for end := time.Now().Add(settle); known.Proven < longest*8/10; time.Sleep(200 * time.Millisecond) {
			if time.Now().After(end) {
				t.Fatalf("an edge of the other region %s, and its clients begin with %+v", how, known)
			}
			limits, leave := c.idles(t, 1)
			known = limits() // before its first heartbeat
			leave()
		}
		c.edges[1].kill()
	}
}
