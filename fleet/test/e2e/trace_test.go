package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/ops/trace"
	"github.com/barrage-im/barrage/protocol/ops/trace/tracetest"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/token"
)

// collector starts a trace collector, and returns the environment of processes that export to it.
func collector(t *testing.T) (r *tracetest.Receiver, env []string) {
	t.Helper()
	r = tracetest.New(t)
	return r, []string{"OTEL_EXPORTER_OTLP_ENDPOINT=" + r.HTTP, "OTEL_BSP_SCHEDULE_DELAY=100"}
}

// named returns the parts of one kind.
func named(parts []trace.Part, name string) []trace.Part {
	return slices.DeleteFunc(slices.Clone(parts), func(p trace.Part) bool { return p.Name != name && !strings.HasPrefix(p.Name, name+" ") })
}

// traces groups parts by trace.
func traces(parts []trace.Part) map[string][]trace.Part {
	all := map[string][]trace.Part{}
	for _, p := range parts {
		all[p.Trace] = append(all[p.Trace], p)
	}
	return all
}

// ofMessage returns the trace of the message with a seq.
func ofMessage(parts []trace.Part, seq uint64) []trace.Part {
	for _, one := range traces(parts) {
		for _, p := range named(one, "publish") {
			if p.Attributes[trace.AttrSeq] == fmt.Sprint(seq) {
				return one
			}
		}
	}
	return nil
}

// A message through three regions produces one trace: one publish, one commit, an apply in each
// other region and a delivery for each edge. The trace does not reveal the sender, the text or
// the room.
func TestMessageIsFollowedThroughThreeRegions(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	r, env := collector(t)
	d := startDevWithEnv(t, env, "--regions", "eu,us,ap", "--tracing-share", "1", "--tracing-rate", "1000")
	d.operator.AwaitLevel(t, 2)
	// The regions' shards are split off first. A message that an edge catches up on meanwhile has no span of delivery.
	d.operator.Run(t, "placement", "show", "default", "--wait", "--timeout", "1m")
	const room, user, text = "hideaway", "gwendolyn", "wordless"
	author := d.enter(t, 1, user, room)
	d.enter(t, 0, "bob", room)
	d.enter(t, 2, "cid", room)

	complete := func(parts []trace.Part) bool { return len(parts) == 7 }
	first := author.post(t, text)
	r.Wait(t, rig.Timeout, "all spans arrive", func(parts []trace.Part) bool { return complete(ofMessage(parts, first)) })
	second := author.post(t, text) // extra spans of the first message would arrive before this trace is complete
	parts := r.Wait(t, rig.Timeout, "all spans arrive", func(parts []trace.Part) bool { return complete(ofMessage(parts, second)) })
	for _, seq := range []uint64{first, second} {
		one := ofMessage(parts, seq)
		publish, commit, apply, deliver := named(one, "publish"), named(one, "commit"), named(one, "apply"), named(one, "deliver")
		if len(publish) != 1 || len(commit) != 1 || len(apply) != 2 || len(deliver) != 3 {
			t.Fatalf("the trace of message %d:\n%s", seq, tracetest.Text(one))
		}
		if publish[0].Region != "us" {
			t.Errorf("published in %s", publish[0].Region)
		}
		for what, of := range map[string][]trace.Part{"core": append(commit, apply...), "edges": deliver} {
			regions := []string{of[0].Region, of[1].Region, of[2].Region}
			slices.Sort(regions)
			if !slices.Equal(regions, []string{"ap", "eu", "us"}) {
				t.Errorf("%s of regions %v", what, regions)
			}
			for _, p := range of {
				if p.Parent != publish[0].Span || p.Error != "" {
					t.Errorf("%s at %s is not joined to the publish, or failed:\n%s", p.Name, p.Node, tracetest.Text(one))
				}
			}
		}
	}
	for _, secret := range []string{room, user, text} {
		if bytes.Contains(r.Bytes(), []byte(secret)) {
			t.Errorf("%q went to the collector", secret)
		}
	}
	// Core nodes get the spans separately from the collector, so they may not have any yet.
	await.Success(t, "core nodes have the whole trace", func() error {
		shown, err := d.operator.Try(t, "room", "trace", room, fmt.Sprint(first))
		whole := err == nil && strings.Count(shown, "deliver") >= 3
		for _, want := range []string{ofMessage(parts, first)[0].Trace, "publish", "commit", "apply", "edge-eu", "edge-us", "edge-ap"} {
			whole = whole && strings.Contains(shown, want)
		}
		if !whole {
			return errors.Join(err, fmt.Errorf("the command shows:\n%s", shown))
		}
		return nil
	})
	d.operator.Refused(t, []string{"there is no trace of message 999"}, "room", "trace", room, "999")
}

// With tracing off, no spans are exported, whatever clients request.
func TestWithoutAShareNoTraceLeavesAnybody(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	r, env := collector(t)
	d := startDevWithEnv(t, env, "--regions", "eu,us")
	d.operator.AwaitLevel(t, 2)
	author, reader := d.enter(t, 0, "ann", "lobby"), d.enter(t, 1, "bob", "lobby")
	ctx, cancel := context.WithTimeout(t.Context(), rig.Timeout)
	defer cancel()
	ack, err := author.room.Publish(ctx, client.Message{Text: "hi", Traceparent: "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"})
	if err != nil {
		t.Fatal(err)
	}
	reader.hears(t, ack.Seq)
	d.operator.Refused(t, []string{"there is no trace"}, "room", "trace", "lobby", fmt.Sprint(ack.Seq))
	d.Stop(rig.Timeout) // queued spans are sent then
	if parts := r.Parts(); len(parts) > 0 {
		t.Errorf("the collector got\n%s", tracetest.Text(parts))
	}
}

// A speaker publishes one message after the other, without waiting for responses.
type speaker struct {
	conn *client.Client
	stop chan struct{}
	done sync.WaitGroup

	mu          sync.Mutex // guards the fields below
	sent, acked int
}

func startSpeaker(t *testing.T, c *rig.Cluster, endpoint string) *speaker {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), rig.Timeout)
	defer cancel()
	signed := c.Sign(t, "ann", token.Claims{Rooms: []token.Grant{{Pattern: "*", Role: "member", Verbs: []string{token.Trace}}}})
	conn, err := client.Dial(ctx, client.Config{
		Endpoints: []string{endpoint}, Token: func(context.Context) (string, error) { return signed, nil },
		PublishTimeout: time.Minute, // enough for an election on a busy machine
	})
	if err != nil {
		t.Fatal(err)
	}
	k := &speaker{conn: conn, stop: make(chan struct{})}
	k.done.Go(func() {
		for {
			select {
			case <-k.stop:
				return
			case <-time.After(10 * time.Millisecond): // paces the load
			}
			err := conn.PublishAsync("lobby", client.Message{Text: "x"}, func(_ client.Ack, err error) {
				k.mu.Lock()
				defer k.mu.Unlock()
				if err == nil {
					k.acked++
				}
			})
			k.mu.Lock()
			if err == nil {
				k.sent++
			}
			k.mu.Unlock()
		}
	})
	t.Cleanup(func() { close(k.stop); k.done.Wait(); _ = conn.Close() })
	return k
}

// until waits until ok accepts the numbers of acknowledged and of unanswered messages.
func (k *speaker) until(t *testing.T, what string, ok func(acked, waiting int) bool) {
	t.Helper()
	for end := time.Now().Add(rig.Timeout); ; time.Sleep(5 * time.Millisecond) {
		k.mu.Lock()
		acked, waiting := k.acked, k.sent-k.acked
		k.mu.Unlock()
		if ok(acked, waiting) {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("%s: %d are answered, %d wait", what, acked, waiting)
		}
	}
}

// isolate lets a leader accept messages that it cannot commit, and calls then. The other nodes
// continue without that leader.
func (k *speaker) isolate(t *testing.T, c *rig.Cluster, leader *rig.Process, then func()) {
	t.Helper()
	k.until(t, "all is well", func(_, waiting int) bool { return waiting < 20 })
	others := slices.DeleteFunc(slices.Clone(c.Cores), func(p *rig.Process) bool { return p == leader })
	for _, p := range others {
		p.Signal(syscall.SIGSTOP)
	}
	k.until(t, "messages wait", func(_, waiting int) bool { return waiting >= 60 })
	then()
	for _, p := range others {
		p.Signal(syscall.SIGCONT)
	}
	k.mu.Lock()
	before := k.acked
	k.mu.Unlock()
	k.until(t, "others lead", func(acked, _ int) bool { return acked > before+50 })
}

// A leader that is frozen, replaced and woken records a span for its failed commit. A killed
// leader records nothing, but the publish span shows that the message was sent again. Logs and
// the latency histogram refer to these traces.
func TestTraceShowsLeaderChange(t *testing.T) {
	need.Tier(t, need.Slow)
	r, env := collector(t)

	// There is only one edge, because a long election would make the client move to another.
	c := rig.StartCluster(t, rig.ClusterOptions{Env: env, NoEdges: true})
	c.AddEdge(t, "--tracing-share", "1", "--tracing-rate", "100000")
	rig.Launch(t, c.Edges...)
	c.CLI(t, 0).AwaitLevel(t, 2)

	leader := coreOf(t, c, c.Edges[0]) // so that the edge can still propose when the others are frozen
	c.MoveLeaders(t, leader)
	k := startSpeaker(t, c, c.Endpoints[0])

	const theirs = "4bf92f3577b34da6a3ce929d0e0e4736"
	ctx, cancel := context.WithTimeout(t.Context(), rig.Timeout)
	defer cancel()
	if _, err := k.conn.Publish(ctx, "lobby", client.Message{Text: "x", Traceparent: "00-" + theirs + "-00f067aa0ba902b7-01"}); err != nil {
		t.Fatal(err)
	}
	r.Wait(t, rig.Timeout, "a client's own trace goes on", func(parts []trace.Part) bool {
		one := traces(parts)[theirs]
		publish := named(one, "publish")
		return len(publish) == 1 && len(named(one, "commit")) == 1 && len(named(one, "apply")) == 2 && publish[0].Parent == "00f067aa0ba902b7"
	})

	k.isolate(t, c, leader, func() { leader.Signal(syscall.SIGSTOP) })
	leader.Signal(syscall.SIGCONT)
	twice := func(parts []trace.Part) (found []trace.Part) {
		for _, one := range traces(parts) {
			failed, well := 0, 0
			for _, p := range named(one, "commit") {
				if p.Error == "" {
					well++
				} else if p.Node == leader.Name {
					failed++
				}
			}
			if failed > 0 && well > 0 {
				return one
			}
		}
		return nil
	}
	one := twice(r.Wait(t, rig.Timeout, "a commit that failed beside one that did not", func(parts []trace.Part) bool { return twice(parts) != nil }))
	t.Logf("frozen, replaced and woken:\n%s", tracetest.Text(one))

	rig.WaitReady(t, c.Cores...)
	leader = coreOf(t, c, c.Edges[0])
	c.MoveLeaders(t, leader)
	began := time.Now()
	k.isolate(t, c, leader, leader.Kill)
	again := func(parts []trace.Part) (found trace.Part) {
		for _, p := range named(parts, "publish") {
			if p.Start.After(began) && p.Error == "" && slices.ContainsFunc(p.Events, func(e trace.PartEvent) bool { return e.Name == "sent again" }) {
				return p
			}
		}
		return trace.Part{}
	}
	slow := again(r.Wait(t, rig.Timeout, "a publish that was sent again", func(parts []trace.Part) bool { return again(parts).Name != "" }))
	t.Logf("killed:\n%s", tracetest.Text(traces(r.Parts())[slow.Trace]))

	if log := c.Edges[0].Output(t); slow.End.Sub(slow.Start) >= trace.SlowAfter && !strings.Contains(log, "trace_id="+slow.Trace) {
		t.Errorf("the edge's log does not name the trace %s", slow.Trace)
	}
	if page := openMetrics(t, c.Edges[0]); !strings.Contains(page, `barrage_edge_publish_seconds_bucket`) || !strings.Contains(page, `# {trace_id="`) {
		t.Errorf("no bucket of latencies names a trace:\n%s", page)
	}
}

// coreOf returns the core node that an edge is connected to, according to its log.
func coreOf(t *testing.T, c *rig.Cluster, edge *rig.Process) *rig.Process {
	t.Helper()
	all := connectedTo.FindAllStringSubmatch(edge.Output(t), -1)
	i := slices.IndexFunc(c.Cores, func(p *rig.Process) bool { return len(all) > 0 && p.Name == all[len(all)-1][1] })
	if i < 0 {
		t.Fatalf("the log of %s does not say to which core node it is connected", edge.Name)
	}
	return c.Cores[i]
}

var connectedTo = regexp.MustCompile(`msg="connected to core" node=(\S+)`)

// openMetrics returns the metrics for a scraper that accepts exemplars.
func openMetrics(t *testing.T, p *rig.Process) string {
	t.Helper()
	page, err := rig.Fetch(t.Context(), "http://"+p.Ops+"/metrics", "Accept", "application/openmetrics-text; version=1.0.0")
	if err != nil {
		t.Fatal(err)
	}
	return page
}
