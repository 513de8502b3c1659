package e2e

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/transport"
)

// Clients on both SDKs publish while two edges become four behind a random balancer.
func TestClientsSpreadOverNewEdges(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	r := startBalancedRegion(t)
	op := r.CLI(t, 0)
	wantText(t, op.Run(t, "region", "rebalance", "local", "pause", "--reason", "cup final"), "is paused")
	op.Refused(t, []string{"unknown region"}, "region", "rebalance", "mars", "pause")
	op.Refused(t, []string{"pause or resume"}, "region", "rebalance", "pause", "local")
	r.addEdges(t, 2, "--lease", "1m") // the numbers must not wait for its renewals
	l := r.startLoad(t, rig.LoadOptions{Rooms: 20, PerRoom: 10, Interval: 4 * time.Second}, nil)
	r.Endpoints = []string{r.ws.url}
	web := startWebCrowd(t, l, 24, time.Second)
	ctx, cancel := context.WithTimeout(t.Context(), 8*time.Minute) // a page opens its sockets one at a time
	defer cancel()
	rig.Eventually(t, ctx, "all are connected", func() error {
		time.Sleep(time.Second / 2) // reading metrics takes CPU time from the browser
		if n := r.total(t, "barrage_edge_connections"); n < 248 {
			return fmt.Errorf("%d of 248", n)
		}
		return nil
	})
	r.addEdges(t, 2, "--lease", "1m")
	await.True(t, "the pause is shown", func() bool { return strings.Contains(op.Run(t, "region", "show", "local"), "paused") })
	op.Run(t, "region", "rebalance", "local", "resume")

	rig.Eventually(t, ctx, "the clients spread", func() error {
		time.Sleep(time.Second / 2) // real processes, real time
		all, pages := r.each(t, "barrage_edge_connections"), r.each(t, `barrage_edge_sessions{transport="ws"}`)
		if slices.Max(all) > 95 || pages[2]+pages[3] == 0 {
			return fmt.Errorf("the edges have %v clients, of which %v use the JavaScript SDK", all, pages)
		}
		return nil
	})
	t.Logf("%d Go clients have moved; %d breaks, %d leaves", r.moves.Load(), r.breaks.Load(), r.leaves.Load())
	// A machine that stalls breaks connections, and then their users do leave.
	if r.breaks.Load() == 0 && r.leaves.Load() > r.moves.Load()/3 {
		t.Error("moves were announced as leaves")
	}
	web.finish(t, l)
}

// Two edges with 10,000 clients become five, with the default settings.
func TestFullRebalancing(t *testing.T) {
	need.Tier(t, need.Full)
	const clients, mean, necessary = 10_000, 2000, 6000
	r := startBalancedRegion(t)
	r.addEdges(t, 2)
	l := r.startLoad(t, rig.LoadOptions{Rooms: clients / 20, PerRoom: 20, Interval: 2 * time.Minute}, r.tcp)
	began := time.Now()
	r.addEdges(t, 3)
	var evenAfter time.Duration
	for second := 0; time.Since(began) < 2*time.Minute; second++ {
		time.Sleep(time.Second) // real processes, real time
		all := r.each(t, "barrage_edge_connections")
		if slices.Max(all) > mean*1.2 || slices.Min(all) < mean*0.8 {
			evenAfter = 0
		} else if evenAfter == 0 {
			evenAfter = time.Since(began)
		}
		if second%10 == 0 {
			t.Logf("%3.0f s: %v", time.Since(began).Seconds(), all)
		}
	}
	requested := r.total(t, "barrage_edge_rebalance_asked_total")
	t.Logf("%v, within 20 %% after %.0f s; %d asked, %d moves, %d clients moved more than once; %d breaks, %d leaves",
		r.each(t, "barrage_edge_connections"), evenAfter.Seconds(), requested, r.moves.Load(), r.repeats.Load(), r.breaks.Load(), r.leaves.Load())
	if evenAfter == 0 || requested > 2*necessary || r.breaks.Load() > 0 || r.leaves.Load() > 0 {
		t.Errorf("want an even region, at most %d asked, no breaks and no leaves", 2*necessary)
	}
	for _, m := range l.Members[:len(l.Rooms)] {
		if page, err := m.Joined.Members(t.Context(), "", 1); err != nil || page.Total != 20 {
			t.Fatalf("%s has %d members, want 20: %v", m.Room, page.Total, err)
		}
	}
	l.Finish(t)
}

// A balancedRegion is a cluster whose edges are behind balancers.
type balancedRegion struct {
	*rig.Cluster
	tcp, ws *randomBalancer

	moves, repeats, breaks, leaves atomic.Int64 // as the Go clients see them
}

func startBalancedRegion(t *testing.T) *balancedRegion {
	t.Helper()
	r := &balancedRegion{Cluster: rig.StartCluster(t, rig.ClusterOptions{NoEdges: true}), tcp: startBalancer(t, "tcp"), ws: startBalancer(t, "ws")}
	r.SetPolicies(t, &rpc.Policy{Pattern: "*", RetainMessages: 1_000_000, UserRate: 1000, UserBurst: 1000, PresenceEvents: true})
	await.True(t, "the cluster's level allows rebalancing", func() bool {
		_, err := r.CLI(t, 0).Try(t, "region", "rebalance", "local", "resume")
		return err == nil
	})
	return r
}

func (r *balancedRegion) addEdges(t *testing.T, n int, flags ...string) {
	t.Helper()
	for range n {
		core, http, tcp := r.Addresses[len(r.Edges)%rig.CoreCount], rig.FreeAddress(t), rig.FreeAddress(t)
		p := r.NewEdge(t, fmt.Sprint("e", len(r.Edges)+1), []string{core}, append([]string{
			"--listen-http", http, "--listen-tcp", tcp, "--advertise", r.ws.url + "," + r.tcp.url, "--listen-origins", "loopback",
		}, flags...)...)
		rig.Launch(t, p)
		r.Edges = append(r.Edges, p)
		r.tcp.add(tcp)
		r.ws.add(http)
	}
}

// startLoad connects Go clients over TCP.
func (r *balancedRegion) startLoad(t *testing.T, o rig.LoadOptions, dialer client.Dialer) *rig.Load {
	t.Helper()
	r.Endpoints = []string{r.tcp.url}
	o.OnPresence = func(p client.Presence) { r.leaves.Add(int64(len(p.Left))) }
	o.Configure = func(cfg *client.Config) {
		moves, connected := 0, false
		cfg.Dialer = dialer
		cfg.OnState = func(s client.State) {
			if s.Moved {
				r.moves.Add(1)
				moves++
				if moves == 2 {
					r.repeats.Add(1)
				}
			}
			if connected && s.Phase != client.Connected {
				r.breaks.Add(1)
			}
			connected = s.Phase == client.Connected
		}
	}
	return rig.StartLoad(t, r.Cluster, o)
}

// each returns a metric of every edge.
func (r *balancedRegion) each(t *testing.T, name string) (values []int) {
	t.Helper()
	for _, p := range r.Edges {
		values = append(values, int(metric(t, p, name)))
	}
	return values
}

func (r *balancedRegion) total(t *testing.T, name string) (sum int) {
	t.Helper()
	for _, n := range r.each(t, name) {
		sum += n
	}
	return sum
}

// A randomBalancer forwards each TCP connection to a random back end.
type randomBalancer struct {
	url string

	mu       sync.Mutex // guards the field below
	backEnds []string
}

func startBalancer(t *testing.T, scheme string) *randomBalancer {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	succeed(t, err)
	b := &randomBalancer{url: transport.KindOf(scheme).URL(ln.Addr().String())}
	var running sync.WaitGroup
	t.Cleanup(func() {
		_ = ln.Close()
		running.Wait() // the edges have ended by now
	})
	pipe := func(to, from net.Conn) {
		_, _ = io.Copy(struct{ io.Writer }{to}, struct{ io.Reader }{from}) // splicing would need more descriptors
		_ = to.Close()
	}
	running.Go(func() {
		for front, err := ln.Accept(); err == nil; front, err = ln.Accept() {
			back, err := new(net.Dialer).DialContext(t.Context(), "tcp", b.pick())
			if err != nil {
				_ = front.Close()
				continue
			}
			running.Go(func() { pipe(front, back) })
			running.Go(func() { pipe(back, front) })
		}
	})
	return b
}

func (b *randomBalancer) add(address string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.backEnds = append(b.backEnds, address)
}

func (b *randomBalancer) pick() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.backEnds) == 0 {
		return ""
	}
	return b.backEnds[rand.N(len(b.backEnds))]
}

// Dial makes the balancer's choice in the client, which needs a third of the descriptors.
func (b *randomBalancer) Dial(ctx context.Context, _ string) (client.Conn, error) {
	return transport.Dial(ctx, "tcp://"+b.pick(), transport.DialOptions{Encoding: protocol.Proto})
}
