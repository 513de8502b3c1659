package core_test

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// testEdge is a simple edge with one lane. It keeps unanswered commands, and sends them again after a reset, as
// docs/internals/design.md describes.
type testEdge struct {
	t       testing.TB
	shard   uint32
	old     bool // sends deadlines by its own wall clock
	stream  grpc.BidiStreamingClient[rpc.AttachRequest, rpc.AttachResponse]
	welcome *rpc.Welcome
	ended   chan error

	mu          sync.Mutex
	generation  uint64
	next        uint64   // ordinal
	outstanding [][]byte // oldest first; unanswered[0] has ordinal next-len(unanswered)
	results     []*rpc.Result
	resets      int
	state       *rpc.ControlState // the newest one after the welcome
	time        int64             // the shard's time in the last results
	beats       int               // empty responses, which are heartbeats
	beatTimes   []*rpc.ShardTime
	survive     string // of the newest welcome after the first

	disconnects []*rpc.Disconnect
	pieces      int // number of frames in which the disconnects came
}

func (c *cluster) attach(n *node, incarnation uint64, shard uint32) *testEdge {
	c.t.Helper()
	stream, err := rpc.NewCoreClient(c.dial(n, pki.Edge, "edge")).Attach(c.t.Context(), grpc.WaitForReady(true))
	if err != nil {
		c.t.Fatal(err)
	}
	err = stream.Send(&rpc.AttachRequest{Frame: &rpc.AttachRequest_Hello{Hello: &rpc.Edge{
		Incarnation: incarnation, Name: fmt.Sprint("edge", incarnation), Region: "r1", TtlMs: 3000, Level: rpc.Level,
	}}})
	if err != nil {
		c.t.Fatal(err)
	}
	m, err := stream.Recv()
	if err != nil {
		c.t.Fatal(err)
	}
	e := &testEdge{t: c.t, shard: shard, stream: stream, welcome: m.GetWelcome(), ended: make(chan error, 1)}
	e.again()
	go e.receive()
	return e
}

// again starts the next generation with a lease and all unanswered commands.
func (e *testEdge) again() {
	e.generation++
	split := max(rpc.NewestReshard(e.welcome.GetState()), rpc.NewestReshard(e.state))
	lease := encode(e.t, &rpc.Command{Op: &rpc.Command_Lease{Lease: &rpc.Lease{Edge: "edge", Region: "r1", TtlMs: 60_000, Cut: split}}})
	e.outstanding = append([][]byte{lease}, e.outstanding...)
	e.next = uint64(len(e.outstanding)) + 1
	e.propose(1, e.outstanding)
}

func (e *testEdge) propose(first uint64, commands [][]byte, traces ...*rpc.Trace) {
	_ = e.stream.Send(&rpc.AttachRequest{Frame: &rpc.AttachRequest_Proposal{Proposal: &rpc.Proposal{ // receive notices a broken stream
		Shard: e.shard, Generation: e.generation, First: first, Commands: rpc.PackCommands(commands...), ShardTime: !e.old, Traces: traces,
	}}})
}

func (e *testEdge) send(commands ...[]byte) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.outstanding = append(e.outstanding, commands...)
	e.propose(e.next, commands)
	e.next += uint64(len(commands))
}

func (e *testEdge) publish(room, user, key, text string) {
	e.send(publishCommand(e.t, room, user, key, text, 0))
}

func publishCommand(t testing.TB, room, user, key, text string, deadline int64) []byte {
	return encode(t, &rpc.Command{Op: &rpc.Command_Publish{Publish: &rpc.Publish{
		Room: room, User: user, Key: key, Body: protocol.AppendBody(nil, user, "", "", text, nil), DeadlineMs: deadline,
	}}})
}

func encode(t testing.TB, m proto.Message) []byte {
	b, err := proto.Marshal(m)
	if err != nil {
		t.Error(err)
	}
	return b
}

func (e *testEdge) receive() {
	for {
		m, err := e.stream.Recv()
		if err != nil {
			e.ended <- err
			return
		}
		e.mu.Lock()
		switch f := m.GetFrame().(type) {
		case nil:
			e.beats++
			e.beatTimes = m.GetTimes()
		case *rpc.AttachResponse_Welcome:
			e.survive = f.Welcome.GetSurvive()
		case *rpc.AttachResponse_State:
			e.state = f.State
		case *rpc.AttachResponse_Disconnects:
			e.disconnects = append(e.disconnects, f.Disconnects.GetDisconnects()...)
			e.pieces++
		case *rpc.AttachResponse_Results:
			r := f.Results
			e.time = r.GetTimeMs()
			if r.GetGeneration() == e.generation {
				if want := e.next - uint64(len(e.outstanding)); r.GetFirst() != want {
					e.t.Errorf("the results begin at %d, but the oldest unanswered command is %d", r.GetFirst(), want)
				}
				n := min(len(r.GetResults()), len(e.outstanding))
				e.outstanding = e.outstanding[n:]
				for _, res := range r.GetResults() {
					if res.GetEpoch() != 0 || res.GetCode() != 0 {
						e.results = append(e.results, res)
					}
				}
			}
		case *rpc.AttachResponse_Reset_:
			if f.Reset_.GetGeneration() == e.generation {
				e.resets++
				wait := time.Duration(f.Reset_.GetRetryAfterMs()) * time.Millisecond
				time.AfterFunc(wait, func() {
					e.mu.Lock()
					defer e.mu.Unlock()
					if e.generation == f.Reset_.GetGeneration() {
						e.again()
					}
				})
			}
		}
		e.mu.Unlock()
	}
}

// published waits until all commands are answered, and returns the results of the publishes.
func (e *testEdge) published() (results []*rpc.Result) {
	e.t.Helper()
	eventually(e.t, "all commands are answered", func() bool {
		e.mu.Lock()
		defer e.mu.Unlock()
		results = slices.Clone(e.results)
		return len(e.outstanding) == 0
	})
	return results
}

// testFeed collects the frames of a feed.
type testFeed struct {
	t      testing.TB
	stream grpc.BidiStreamingClient[rpc.FeedRequest, rpc.FeedResponse]
	frames chan *rpc.FeedResponse
	ended  chan error
}

func (c *cluster) feed(n *node, incarnation uint64) *testFeed {
	c.t.Helper()
	f := c.unreadFeed(n, incarnation)
	f.listen()
	return f
}

func (c *cluster) unreadFeed(n *node, incarnation uint64) *testFeed {
	c.t.Helper()
	stream, err := rpc.NewCoreClient(c.dial(n, pki.Edge, "edge")).Feed(c.t.Context(), grpc.WaitForReady(true))
	if err != nil {
		c.t.Fatal(err)
	}
	f := &testFeed{t: c.t, stream: stream, frames: make(chan *rpc.FeedResponse, 10_000), ended: make(chan error, 1)}
	f.request(&rpc.FeedRequest{Frame: &rpc.FeedRequest_Hello{Hello: &rpc.FeedHello{Incarnation: incarnation}}})
	return f
}

func (f *testFeed) request(m *rpc.FeedRequest) {
	f.t.Helper()
	if err := f.stream.Send(m); err != nil {
		f.t.Fatal(err)
	}
}

func (f *testFeed) subscribe(room string, epoch, after uint64, recent uint32) {
	f.t.Helper()
	f.request(&rpc.FeedRequest{Frame: &rpc.FeedRequest_Subscribe{Subscribe: &rpc.Subscribe{Room: room, Epoch: epoch, After: after, Recent: recent}}})
}

// listen starts to read. Without it, the feed is a slow one.
func (f *testFeed) listen() {
	go func() {
		for {
			m, err := f.stream.Recv()
			if err != nil {
				f.ended <- err
				return
			}
			f.frames <- m
		}
	}()
}

func (f *testFeed) next() *rpc.FeedResponse {
	f.t.Helper()
	select {
	case m := <-f.frames:
		return m
	case err := <-f.ended:
		f.t.Fatalf("feed ended: %v", err)
	case <-time.After(time.Minute):
		f.t.Fatal("the feed sends nothing")
	}
	return nil
}

// subscribed skips frames until the response to a subscription.
func (f *testFeed) subscribed() *rpc.Subscribed {
	f.t.Helper()
	for {
		if s := f.next().GetSubscribed(); s != nil {
			return s
		}
	}
}

// texts reads blocks of one room until seq last. It checks that the messages are consecutive from first on, and
// returns their texts.
func (f *testFeed) texts(room string, first, last uint64) (texts []string) {
	f.t.Helper()
	want := first
	for want <= last {
		m := f.next()
		if g := m.GetGap(); g != nil {
			f.t.Fatalf("gap %v", g)
		}
		b := m.GetBlock()
		if b == nil || b.GetRoom() != room {
			continue
		}
		if b.GetFirst() != want {
			f.t.Fatalf("block begins at %d, want %d", b.GetFirst(), want)
		}
		texts = append(texts, blockTexts(f.t, b)...)
		want += uint64(b.GetCount())
	}
	return texts
}

func blockTexts(t testing.TB, b *rpc.Block) (texts []string) {
	t.Helper()
	if protocol.CRC(b.GetRecords()) != b.GetCrc() {
		t.Fatal("block with a wrong checksum")
	}
	m := decodeBatch(t, b.GetRecords())
	if len(m.GetMessages()) != int(b.GetCount()) {
		t.Fatalf("the block has count %d, but %d messages", b.GetCount(), len(m.GetMessages()))
	}
	for i, msg := range m.GetMessages() {
		if msg.GetSeq() != b.GetFirst()+uint64(i) {
			t.Fatalf("message %d of the block has seq %d", i, msg.GetSeq())
		}
		texts = append(texts, msg.GetText())
	}
	return texts
}
