package edgenode

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/transport"
	"github.com/barrage-im/barrage/protocol/wire"
)

// Clients must not notice that the connection to core is replaced, even many times under
// load. A client that never retries gets a response to every publish and every read.
// Members receive all messages in order, and no member leaves a room.
func TestClientsDoNotNoticeReconnectToCore(t *testing.T) {
	skipIfShort(t, "waits for timers")
	t.Parallel()
	const publishers, rooms, replacements = 4, 3, 20
	core := startCore(t)
	reg := prometheus.NewRegistry()
	e := startEdgeWith(t, core, reg, func(c *Config) { c.CoreAge, c.Limits.ReadRate = minCoreAge, 1e6 })

	room := func(n int) string { return fmt.Sprint("room-", n%rooms) }
	var members []*peer
	for n := range rooms {
		m := enter(t, e, "tcp", fmt.Sprint("member-", n))
		m.join(room(n))
		members = append(members, m)
	}
	joined, _ := core.Members(room(0))

	load, stop := context.WithCancel(t.Context())
	defer stop()
	var working sync.WaitGroup
	work := func(n int, what func(id uint64) *wire.ClientFrame) {
		working.Go(func() {
			if err := steady(load, e, fmt.Sprint("worker-", n), what); err != nil {
				t.Errorf("worker %d: %v", n, err)
			}
		})
	}
	for n := range publishers {
		work(n, func(id uint64) *wire.ClientFrame {
			return publish(room(n), fmt.Sprint("k", id), fmt.Sprint(n, " ", id))
		})
	}
	await.True(t, "the room has messages", func() bool { return len(core.Texts(room(0))) > 0 })
	work(publishers, func(uint64) *wire.ClientFrame {
		return &wire.ClientFrame{Command: &wire.ClientFrame_History{History: &wire.History{Room: room(0), Limit: 10}}}
	})
	// An edge cancels the two old streams if they have not ended after half a second. So
	// replacements of the link during which the machine has stalled are counted.
	done, last, stalled, broken := 0.0, time.Now(), 0, 0
	await.True(t, fmt.Sprint(replacements, " replacements of the link"), func() bool {
		if !e.core.Connected() {
			t.Error("the edge was disconnected from core")
		}
		broken = core.Broken()
		if n := count(t, reg, "barrage_edge_core_handovers_total"); n > done {
			if time.Since(last) > 4*minCoreAge {
				stalled++
			}
			done, last = n, time.Now()
		}
		return done >= replacements
	})
	stop()
	working.Wait()

	for n, m := range members {
		texts := core.Texts(room(n))
		next := map[string]uint64{}
		for _, text := range texts {
			who, id, _ := strings.Cut(text, " ")
			next[who]++
			if id != fmt.Sprint(next[who]+1) { // 1 was connect
				t.Fatalf("%s has %q, want message %d of %s", room(n), text, next[who]+1, who)
			}
		}
		m.expect(room(n), 1, uint64(len(texts)))
		if len(m.received(func(f *wire.ServerFrame) bool { return f.GetPresence() != nil || f.GetReconnect() != nil })) > 0 {
			t.Errorf("a member of %s was told that members have joined or left, or to reconnect", room(n))
		}
	}
	if now, _ := core.Members(room(0)); now != joined {
		t.Errorf("%d members, want %d", now, joined)
	}
	if n := count(t, reg, "barrage_edge_core_reconnects_total"); n != 0 {
		t.Errorf("%v connections to core broke", n)
	}
	if broken > 2*min(stalled, replacements/4) {
		t.Errorf("%d streams ended with an error; a mesh would count them as failures of the node", broken)
	}
	faults(t, core)
}

// The core node that an edge has just lost is tried last. If its machine has failed, each
// attempt would take until the timeout, and the clients would wait.
func TestLostCoreNodeIsTriedLast(t *testing.T) {
	skipIfShort(t, "waits for timers")
	t.Parallel()
	core := startCore(t)
	var mu sync.Mutex
	var tried []string
	gone := map[string]bool{"first:1": true}
	cfg := Default()
	cfg.Core, cfg.Anonymous, cfg.Listen = []string{"first:1", "second:1", "third:1"}, true, Listen{TCP: "127.0.0.1:0"}
	e, err := Start(t.Context(), cfg, Options{Plaintext: true, Dial: func(ctx context.Context, address string) (net.Conn, error) {
		mu.Lock()
		defer mu.Unlock()
		tried = append(tried, address)
		if gone[address] {
			return nil, fmt.Errorf("%s is gone", address)
		}
		return (&net.Dialer{}).DialContext(ctx, "tcp", core.Address())
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer e.Close()
	promptly(t, "the edge connects to the second node", func() bool { return e.Ready() == nil })
	mu.Lock()
	gone["second:1"], tried = true, nil
	mu.Unlock()
	core.Stop()
	serveCore(t, core)
	promptly(t, "the edge tries the third node", func() bool { mu.Lock(); defer mu.Unlock(); return slices.Contains(tried, "third:1") })
	await.True(t, "the edge is connected again", func() bool { return e.Ready() == nil })
	mu.Lock()
	defer mu.Unlock()

	// The search begins with the first node. Before that, a call on the broken connection may make gRPC dial the second once more.
	// And if core was not back yet when the edge tried the third node, the second was next.
	beforeThird := tried[:slices.Index(tried, "third:1")]
	if i := slices.Index(beforeThird, "first:1"); i >= 0 && slices.Contains(beforeThird[i:], "second:1") {
		t.Errorf("tried %v, want the third node before the second", tried)
	}
}

// An edge notices that its core node has lost power even if it has sent no commands, so
// that clients that connect later find a working edge.
func TestIdleEdgeDetectsLostCoreNode(t *testing.T) {
	skipIfShort(t, "waits for timers")
	t.Parallel()
	first, second := startCore(t), startCore(t)
	first.Beat(300 * time.Millisecond)
	e := startEdge(t, first, func(c *Config) {
		c.Core = []string{first.Address(), second.Address()}
		c.Lease = time.Minute // otherwise the renewal would be an unanswered command
	})
	await.True(t, "the edge connects to the first node", func() bool { return first.Edge(e.core.Incarnation()) != nil })
	first.Vanish(true)
	promptly(t, "the edge connects to the second node", func() bool { return second.Edge(e.core.Incarnation()) != nil })
}

// steady sends one command after the other, each when the previous one has received a response,
// until ctx ends. It returns the first refusal as an error.
func steady(ctx context.Context, e *Edge, name string, next func(uint64) *wire.ClientFrame) error {
	conn, err := transport.Dial(context.WithoutCancel(ctx), e.Endpoints()[1], transport.DialOptions{Encoding: protocol.Proto})
	if err != nil {
		return err
	}
	defer conn.Close()
	f := connect("anonymous:" + name)
	for id := uint64(1); ; id++ {
		f.Id = id
		if err := conn.WriteFrames(protocol.AppendClient(nil, protocol.Proto, f)); err != nil {
			return err
		}
		for responded := false; !responded; {
			b, err := conn.ReadFrame()
			if err != nil {
				return err
			}
			r, err := protocol.DecodeServer(protocol.Proto, b)
			if err != nil {
				return err
			}
			if r.GetError() != nil {
				return fmt.Errorf("command %d: %v", id, r.GetError())
			}
			responded = r.GetId() == id
		}
		if ctx.Err() != nil {
			return nil
		}
		f = next(id + 1)
	}
}

func count(t *testing.T, reg *prometheus.Registry, name string) float64 {
	t.Helper()
	return metric(t, reg, name).GetCounter().GetValue()
}

// metric returns the first series of a metric.
func metric(t *testing.T, reg *prometheus.Registry, name string) *dto.Metric {
	t.Helper()
	families, err := reg.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() == name {
			return f.GetMetric()[0]
		}
	}
	t.Fatalf("there is no metric %s", name)
	return nil
}
