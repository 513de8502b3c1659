package edges_test

import (
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc/credentials"

	edgenode "github.com/barrage-im/barrage/edge-node"
	"github.com/barrage-im/barrage/edge-node/upstream"
	"github.com/barrage-im/barrage/fleet/test/rig/link"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/transport"
	"github.com/barrage-im/barrage/protocol/wire"
)

// A lightEdge is an edge without listeners and rooms.
type lightEdge struct {
	*upstream.Client
	cluster *cluster
	pending sync.WaitGroup // its commands without a response
}

// startLight starts a light edge. It does not wait for the connection.
func (c *cluster) startLight(n int, roundTrip time.Duration) *lightEdge {
	c.t.Helper()
	name := fmt.Sprint("light-", n)
	client := must(upstream.Start(upstream.Config{
		Nodes: []string{c.addresses[n%len(c.addresses)]}, Edge: name, Region: "local", Endpoints: []string{"wss://" + name + ".example.com/v1/ws"},
		Credentials: credentials.NewTLS(c.credentials(pki.Edge, name).ClientConfig(pki.Core, "h2")), Dial: link.New(roundTrip).Dial, BufferTimeout: time.Minute,
	}, slog.New(slog.DiscardHandler), prometheus.NewRegistry()))(c.t)
	c.t.Cleanup(client.Close)
	e := &lightEdge{Client: client, cluster: c}
	// A test may see a command's effect, and end, before the response arrives. Close would report that as a timeout.
	c.t.Cleanup(e.pending.Wait)
	return e
}

func (e *lightEdge) connected() *lightEdge {
	await.True(e.cluster.t, "the edge is connected", e.Connected)
	return e
}

func (e *lightEdge) OnResult(_ *upstream.Publish, r *rpc.Result) {
	if r.GetCode() != 0 {
		e.cluster.t.Errorf("core has refused a command: %v", r)
	}
	e.pending.Done()
}

func (e *lightEdge) Flush() {}

// publish does not wait for the response: see pending.
func (e *lightEdge) publish(room, user string, n int) {
	e.pending.Add(1)
	if err := e.Publish(upstream.Publish{Room: room, Owner: e}, &upstream.Message{User: user, Key: fmt.Append(nil, n), Text: fmt.Append(nil, "text ", n)}); err != nil {
		e.pending.Done()
		e.cluster.t.Fatal(err)
	}
}

// moderate does not wait either.
func (e *lightEdge) moderate(m *rpc.Moderate) {
	m.Actor, m.Rank = "mia", uint32(rpc.Rank_MODERATOR)
	e.pending.Add(1)
	if err := e.Moderate(m, func(r *rpc.Result) { e.OnResult(nil, r) }); err != nil {
		e.pending.Done()
		e.cluster.t.Fatal(err)
	}
}

// banMany bans so many users from a room.
func (e *lightEdge) banMany(room string, n int) {
	for i := range n {
		e.moderate(&rpc.Moderate{Room: room, Action: protocol.Ban, User: fmt.Sprintf("spammer-%06d", i), Reason: "spam"})
		if i%5000 == 0 {
			e.pending.Wait()
		}
	}
	e.pending.Wait()
}

// A countingFeed counts the blocks of a room.
type countingFeed struct {
	room                string
	epoch, blocks, head atomic.Uint64
}

func (f *countingFeed) Subscription() *rpc.Subscribe {
	return &rpc.Subscribe{Room: f.room, Epoch: f.epoch.Load(), After: f.head.Load()}
}

func (f *countingFeed) Subscribed(s *rpc.Subscribed) { f.epoch.Store(s.GetEpoch()) }
func (f *countingFeed) Gap(*rpc.FeedGap)             {}
func (f *countingFeed) Update(*rpc.RoomUpdate)       {}
func (f *countingFeed) Refused(*protocol.Error)      {}
func (f *countingFeed) Gone(*rpc.RoomGone)           {}

func (f *countingFeed) Block(b *rpc.Block) {
	f.blocks.Add(1)
	f.head.Store(b.GetFirst() + uint64(b.GetCount()) - 1)
}

// An edge is a whole one.
type edge struct {
	*edgenode.Edge
	cluster  *cluster
	link     *link.Link
	registry *prometheus.Registry
}

func (c *cluster) startEdge(roundTrip time.Duration, change ...func(*edgenode.Config)) *edge {
	c.t.Helper()
	cfg := edgenode.Default()
	cfg.Name, cfg.Region, cfg.Core, cfg.Anonymous = "edge", "local", c.addresses, true
	cfg.Listen, cfg.BufferTimeout, cfg.Tails.JoinTimeout = edgenode.Listen{TCP: "127.0.0.1:0"}, time.Minute, time.Minute
	cfg.Limits.Rooms, cfg.Limits.FrameRate, cfg.Limits.FrameBurst = 100, 100_000, 100_000
	cfg.Limits.HeartbeatTimeout = time.Hour // users read only while they wait for something
	for _, f := range change {
		f(&cfg)
	}
	e := &edge{cluster: c, link: link.New(roundTrip), registry: prometheus.NewRegistry()}
	e.Edge = must(edgenode.Start(c.t.Context(), cfg, edgenode.Options{Credentials: c.credentials(pki.Edge, "edge"), Dial: e.link.Dial, Registry: e.registry}))(c.t)
	c.t.Cleanup(e.Close)
	await.True(c.t, "the edge is ready", func() bool { return e.Ready() == nil })
	return e
}

func (e *edge) metric(name string) int { return metric(e.cluster.t, e.registry, "barrage_edge_"+name) }

// A user is a connection to an edge. The caller closes it, or the edge does at the end of the test.
type user struct {
	*transport.ClientConn
	edge *edge
	sent uint64
}

func (e *edge) connect(name string) *user {
	t := e.cluster.t
	t.Helper()
	u := &user{ClientConn: must(transport.Dial(t.Context(), e.Endpoints()[0], transport.DialOptions{Encoding: protocol.Proto}))(t), edge: e}
	u.send(&wire.ClientFrame{Command: &wire.ClientFrame_Connect{Connect: &wire.Connect{Token: "anonymous:" + name}}})
	if f := u.reply(); f.GetConnected() == nil {
		t.Fatal(f)
	}
	return u
}

func (u *user) send(f *wire.ClientFrame) {
	u.sent++
	f.Id = u.sent
	if err := u.WriteFrames(protocol.AppendClient(nil, protocol.Proto, f)); err != nil {
		u.edge.cluster.t.Fatal(err)
	}
}

func (u *user) sendJoin(join *wire.Join) {
	u.send(&wire.ClientFrame{Command: &wire.ClientFrame_Join{Join: join}})
}

// next returns the next frame that matches.
func (u *user) next(match func(*wire.ServerFrame) bool) *wire.ServerFrame {
	t := u.edge.cluster.t
	t.Helper()
	late := time.AfterFunc(2*time.Minute, func() { _ = u.Close() })
	defer late.Stop()
	for {
		f := must(protocol.DecodeServer(protocol.Proto, must(u.ReadFrame())(t)))(t)
		if f.GetHeartbeat() != nil {
			u.answerHeartbeat()
		}
		if match(f) {
			return f
		}
	}
}

// stay reads and answers heartbeats until the test ends.
func (u *user) stay() {
	var reading sync.WaitGroup
	reading.Go(func() {
		for frame, err := u.ReadFrame(); err == nil; frame, err = u.ReadFrame() {
			if f, _ := protocol.DecodeServer(protocol.Proto, frame); f.GetHeartbeat() != nil {
				u.answerHeartbeat()
			}
		}
	})
	u.edge.cluster.t.Cleanup(func() {
		_ = u.Close()
		reading.Wait()
	})
}

func (u *user) answerHeartbeat() {
	_ = u.WriteFrames(protocol.AppendClient(nil, protocol.Proto, &wire.ClientFrame{Command: &wire.ClientFrame_HeartbeatAck{HeartbeatAck: &wire.HeartbeatAck{}}})) // the next read reports an error
}

func (u *user) reply() *wire.ServerFrame {
	return u.next(func(f *wire.ServerFrame) bool { return f.GetId() != 0 })
}

func (u *user) join(join *wire.Join) *wire.Joined {
	u.edge.cluster.t.Helper()
	u.sendJoin(join)
	f := u.reply()
	if f.GetJoined() == nil {
		u.edge.cluster.t.Fatalf("join %s: %v", join.GetRoom(), f)
	}
	return f.GetJoined()
}
