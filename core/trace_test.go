package core_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/protocol/ops/trace"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// publishTraced publishes a traced message, and returns the context of its span.
func (e *testEdge) publishTraced(room, key string) trace.Context {
	e.mu.Lock()
	defer e.mu.Unlock()
	span := trace.Begin(trace.Context{}, trace.SpanPublish, trace.Producer, time.Now()).Context
	command := publishCommand(e.t, room, "ann", key, "traced", 0)
	e.outstanding = append(e.outstanding, command)
	e.propose(e.next, [][]byte{command}, &rpc.Trace{Ordinal: e.next, Context: span.Bytes()})
	e.next++
	return span
}

// spans returns the spans of a message that an operator receives, as name@node.
func (c *cluster) spans(n *node, room string, seq uint64) (names []string) {
	c.t.Helper()
	found, err := c.operator(n).TraceMessage(c.t.Context(), &rpc.TraceRequest{Room: room, Seq: seq})
	if err != nil {
		c.t.Fatal(err)
	}
	for _, p := range trace.Story(found.GetSpans()) {
		names = append(names, p.Name+"@"+p.Node)
	}
	slices.Sort(names)
	return names
}

// The leader records a commit span, and the other nodes record apply spans. The feeds show which message is traced,
// and an operator gets all spans from every node.
func TestTracedMessageIsFollowedThroughCluster(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startSteadyCluster(t, 3)
	leader, follower := c.roles(1)
	c.awaitLevel(rpc.Level)
	e := c.attach(follower, 7, 1) // so that the proposal is relayed
	room := roomOf(t, e.welcome.GetState(), 1, "lobby")
	e.publish(room, "ann", "k1", "plain")
	f := c.feed(follower, 7)
	_ = e.published()
	f.subscribe(room, 0, 0, 0)
	_ = f.subscribed()
	span := e.publishTraced(room, "k2")
	_ = e.published()
	for {
		b := f.next().GetBlock()
		if b == nil || b.GetFirst()+uint64(b.GetCount()) <= 2 {
			continue // the follower was behind when the feed began
		}
		if len(b.GetTraces()) != 1 || b.GetTraces()[0].GetSeq() != 2 || !bytes.Equal(b.GetTraces()[0].GetContext(), span.Bytes()) {
			t.Errorf("the feed has the traces %v", b.GetTraces())
		}
		break
	}
	want := []string{"commit@" + leader.Node()}
	for _, n := range c.nodes {
		if n != leader {
			want = append(want, "apply@"+n.Node())
		}
	}
	slices.Sort(want)
	for _, n := range c.nodes {
		eventually(t, "an operator gets all spans", func() bool { return slices.Equal(c.spans(n, room, 2), want) })
	}
	if got := c.spans(leader, room, 1); len(got) != 0 {
		t.Errorf("a message that is not traced has the spans %q", got)
	}
}

// Replicas of the first release would stop at an entry with traces.
func TestTracesStayOutOfTheLogUntilTheLevelAllowsThem(t *testing.T) {
	t.Parallel()
	c, n := startFirstRelease(t)
	e := c.attach(n, 7, 1)
	room := roomOf(t, e.welcome.GetState(), 1, "lobby")
	f := c.feed(n, 7)
	f.subscribe(room, 0, 0, 10) // the feed may read it only after the publish
	e.publishTraced(room, "k1")
	if r := e.published(); len(r) != 1 || r[0].GetSeq() != 1 {
		t.Fatalf("results %v", r)
	}
	for {
		if b := f.next().GetBlock(); b != nil {
			if len(b.GetTraces()) != 0 {
				t.Errorf("at level 1, the log has the traces %v", b.GetTraces())
			}
			break
		}
	}
}

// A node keeps the newest spans of its edges. Only operators may read them.
func TestNodeKeepsNewestSpans(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	edge := rpc.NewCoreClient(c.dial(c.nodes[0], pki.Edge, "edge"))
	many := 20_000
	for first := 1; first <= many; first += 1000 {
		spans := &rpc.Spans{}
		for seq := first; seq < first+1000; seq++ {
			spans.Spans = append(spans.Spans, &rpc.Span{Trace: fmt.Appendf(nil, "%016d", seq), Room: "lobby", Seq: uint64(seq)})
		}
		spans.Spans = append(spans.Spans, &rpc.Span{Trace: []byte("large"), Room: "large", Seq: 1, Data: make([]byte, 100_000)})
		if _, err := edge.KeepSpans(t.Context(), spans); err != nil {
			t.Fatal(err)
		}
	}
	kept := func(room string, seq int) int {
		found, err := c.operator(c.nodes[0]).TraceMessage(t.Context(), &rpc.TraceRequest{Room: room, Seq: uint64(seq)})
		if err != nil {
			t.Fatal(err)
		}
		return len(found.GetSpans())
	}
	if kept("lobby", many) != 1 || kept("lobby", many-8000) != 1 || kept("lobby", many-9000) != 0 || kept("large", 1) != 0 || kept("other", many) != 0 {
		t.Error("the node does not have exactly the newest spans")
	}
	_, err := rpc.NewOperatorClient(c.dial(c.nodes[0], pki.Edge, "edge")).TraceMessage(t.Context(), &rpc.TraceRequest{})
	if status.Code(err) != codes.PermissionDenied || !strings.Contains(err.Error(), "may not call") {
		t.Errorf("an edge could read spans as an operator: %v", err)
	}
}
