package edgenode

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/barrage-im/barrage/edge-node/coretest"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/wire"
)

// A checker is a moderation hook that calls a function of the test.
type checker struct {
	rpc.UnimplementedHookServer
	check func(context.Context, *rpc.CheckRequest) (*rpc.CheckResponse, error)
}

func (c *checker) Check(ctx context.Context, req *rpc.CheckRequest) (*rpc.CheckResponse, error) {
	return c.check(ctx, req)
}

func says(verdict string) (*rpc.CheckResponse, error) {
	return &rpc.CheckResponse{Verdict: verdict}, nil
}

// checked starts an edge with a moderation hook. mode is the hook policy of the rooms.
func checked(t *testing.T, mode string, check func(context.Context, *rpc.CheckRequest) (*rpc.CheckResponse, error), change ...func(*Config)) (*coretest.Core, *Edge) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer()
	rpc.RegisterHookServer(server, &checker{check: check})
	served := make(chan struct{})
	go func() {
		defer close(served)
		_ = server.Serve(ln)
	}()
	t.Cleanup(func() { server.Stop(); <-served })
	core := startCore(t)
	e := startWithRules(t, core, append([]func(*Config){func(c *Config) {
		c.Filter.Hook.Address, c.Filter.Hook.Deadline = ln.Addr().String(), 4*time.Second
	}}, change...)...)
	setPolicy(t, core, e, func(p *rpc.Policy) { p.Hook = mode })
	return core, e
}

func TestHookAndRulesUseStricterVerdict(t *testing.T) {
	var mu sync.Mutex
	requested := map[string]*rpc.CheckRequest{}
	core, e := checked(t, "closed", func(_ context.Context, req *rpc.CheckRequest) (*rpc.CheckResponse, error) {
		mu.Lock()
		defer mu.Unlock()
		requested[req.GetText()] = req
		word, _, _ := strings.Cut(req.GetText(), " ")
		res := &rpc.CheckResponse{Verdict: word, Reason: "because", Categories: []string{"model"}}
		if word == "mask" {
			res.Text = "the hook's words, maskword"
		}
		if word == "nothing" {
			res.Verdict = "mask" // but without a replacement text
		}
		return res, nil
	})
	ann := enter(t, e, "tcp", "ann")
	moderationFeed := protocol.FeedRoom("lobby")
	items := 0
	next := func() (*wire.Message, map[string]any) {
		items++
		return item(t, core, moderationFeed, items-1)
	}
	say := func(text string) *wire.ServerFrame {
		return ann.call(publish("lobby", strings.ReplaceAll(text, " ", "-"), text))
	}

	if f := say("pass on"); f.GetPublished() == nil {
		t.Errorf("pass: %v", f)
	}
	if f := say("block this"); code(f) != protocol.Blocked {
		t.Errorf("block: %v", f)
	}

	blocked, details := next()
	if got := blocked.GetKind(); got != "blocked" {
		t.Errorf("blocked.Kind: got %q, want %q", got, "blocked")
	}
	if details["set"] != "hook" {
		t.Errorf("details.set: got %q, want %q", details["set"], "hook")
	}
	if details["reason"] != "because" {
		t.Errorf("details.reason: got %q, want %q", details["reason"], "because")
	}
	if got := fmt.Sprint(details["categories"]); got != "[model]" {
		t.Errorf("details.categories: got %q, want %q", got, "[model]")
	}

	if f := say("hold this"); code(f) != protocol.Held {
		t.Errorf("hold: %v", f)
	}
	if m, _ := next(); m.GetKind() != "held" || m.GetText() != "hold this" {
		t.Errorf("%v", m)
	}
	if p := say("mask this").GetPublished(); p.GetVerdict() != "mask" || p.GetText() != "the hook's words, ********" {
		t.Errorf("mask: %v", p)
	}
	if f := say("nothing to mask"); code(f) != protocol.Unchecked {
		t.Errorf("mask without a text: %v", f)
	}
	// The hook's response is weaker than the verdict of the edge's own rules.
	if p := say("pass maskword").GetPublished(); p.GetText() != "pass ********" {
		t.Errorf("own mask: %v", p)
	}
	if f := say("pass flagword"); f.GetPublished() == nil {
		t.Errorf("own flag: %v", f)
	}
	if m, _ := next(); m.GetKind() != "flagged" || m.GetText() != "pass flagword" {
		t.Errorf("%v", m)
	}
	if f := say("pass holdword"); code(f) != protocol.Held {
		t.Errorf("own hold: %v", f)
	}
	mu.Lock()
	defer mu.Unlock()
	if requested["pass holdword"].GetVerdict() != "hold" {
		t.Error("the hook was not asked about a message that the rules hold")
	}

	flagged := requested["pass flagword"]
	if got := flagged.GetVerdict(); got != "flag" {
		t.Errorf("flagged.Verdict: got %q, want %q", got, "flag")
	}
	if got := flagged.GetRoom(); got != "lobby" {
		t.Errorf("flagged.Room: got %q, want %q", got, "lobby")
	}
	if flagged.GetUser() == "" {
		t.Error("flagged.User: got an empty string, want it set")
	}
	if got := flagged.GetRegion(); got != "eu" {
		t.Errorf("flagged.Region: got %q, want %q", got, "eu")
	}
	if got := flagged.GetDeadlineMs(); got != 4000 {
		t.Errorf("flagged.DeadlineMs: got %v, want 4000", got)
	}
	if flagged.GetKey() == "" {
		t.Error("flagged.Key: got an empty string, want it set")
	}

	faults(t, core)
}

func TestHookQueueKeepsOrder(t *testing.T) {
	release := make(chan struct{})
	core, e := checked(t, "closed", func(ctx context.Context, req *rpc.CheckRequest) (*rpc.CheckResponse, error) {
		if req.GetText() == "slow" {
			select {
			case <-release:
			case <-ctx.Done():
			}
		}
		return says("pass")
	})
	ann := enter(t, e, "tcp", "ann")
	var ids []uint64
	for n, text := range []string{"slow", "two", "maskword", "blockword", "holdword", "six"} {
		ids = append(ids, ann.send(ordered("lobby", fmt.Sprint("k", n), text, uint64(n+1))))
	}
	// Messages to other rooms and from other users do not wait.
	if f := ann.call(publish("garden", "k", "quick")); f.GetPublished() == nil {
		t.Errorf("another room: %v", f)
	}
	if f := enter(t, e, "tcp", "bob").call(publish("lobby", "k", "quick")); f.GetPublished() == nil {
		t.Errorf("another sender: %v", f)
	}
	if got := fmt.Sprint(core.Texts("lobby")); got != "[quick]" {
		t.Fatalf("the room has %s", got)
	}
	close(release)
	for n, want := range map[int]protocol.Code{0: 0, 1: 0, 2: 0, 3: protocol.Blocked, 4: protocol.Held, 5: 0} {
		if f := ann.reply(ids[n]); code(f) != want {
			t.Errorf("publish %d: %v", n, f)
		}
	}
	if got := fmt.Sprint(core.Texts("lobby")); got != "[quick slow two ******** six]" {
		t.Errorf("the room has %s", got)
	}
	faults(t, core)
}

func TestHookQueueCountsAsOutstanding(t *testing.T) {
	release := make(chan struct{})
	_, e := checked(t, "open", func(ctx context.Context, req *rpc.CheckRequest) (*rpc.CheckResponse, error) {
		select {
		case <-release:
		case <-ctx.Done():
		}
		return says("pass")
	}, func(c *Config) { c.Limits.Outstanding = 3 })
	ann := enter(t, e, "tcp", "ann")
	var ids []uint64
	for n := range 3 {
		ids = append(ids, ann.send(publish("lobby", fmt.Sprint("k", n), "text")))
	}
	if f := ann.call(publish("lobby", "k3", "text")); code(f) != protocol.Overloaded {
		t.Errorf("publish above the limit: %v", f)
	}
	close(release)
	for _, id := range ids {
		if f := ann.reply(id); f.GetPublished() == nil {
			t.Errorf("%v", f)
		}
	}
	if f := ann.call(publish("lobby", "k3", "text")); f.GetPublished() == nil {
		t.Errorf("publish after the answers: %v", f)
	}
}

// If core refuses a publish temporarily, later publishes that wait for the hook must not
// overtake it.
func TestCoreRefusalReachesHookQueue(t *testing.T) {
	waits, release := make(chan struct{}), make(chan struct{})
	var once sync.Once
	core, e := checked(t, "closed", func(ctx context.Context, req *rpc.CheckRequest) (*rpc.CheckResponse, error) {
		if req.GetText() == "slow" {
			once.Do(func() { close(waits) })
			select {
			case <-release:
			case <-ctx.Done():
			}
		}
		return says("pass")
	})
	refused := make(chan struct{})
	refuse := true
	core.Refuse(func(p *rpc.Publish) protocol.Code {
		if p.GetKey() == "k1" && refuse {
			refuse = false
			<-refused
			return protocol.RateLimited
		}
		return protocol.OK
	})
	ann := enter(t, e, "tcp", "ann")
	first := ann.send(ordered("lobby", "k1", "first", 1))
	await.True(t, "core has the first", func() bool { return e.core.Pending() == 1 })
	slow := ann.send(ordered("lobby", "k2", "slow", 2))
	<-waits
	close(refused)
	if f := ann.reply(first); code(f) != protocol.RateLimited {
		t.Fatalf("first: %v", f)
	}
	if f := ann.reply(slow); code(f) != protocol.OutOfOrder {
		t.Fatalf("slow: %v", f)
	}
	close(release)
	for n, text := range []string{"first", "slow"} {
		var f *wire.ServerFrame
		await.True(t, "the lane releases the room", func() bool { // that may be after the client has the refusal
			f = ann.call(ordered("lobby", fmt.Sprint("k", n+1), text, uint64(n+1)))
			return code(f) != protocol.RateLimited
		})
		if f.GetPublished() == nil {
			t.Errorf("%s: %v", text, f)
		}
	}
	if got := fmt.Sprint(core.Texts("lobby")); got != "[first slow]" {
		t.Errorf("the room has %s", got)
	}
	faults(t, core)
}

func TestDeadHookFailsOpenOrClosed(t *testing.T) {
	skipIfShort(t, "waits for timers")
	dead := func(c *Config) { c.Filter.Hook.Deadline = 20 * time.Millisecond }
	never := func(ctx context.Context, _ *rpc.CheckRequest) (*rpc.CheckResponse, error) {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	t.Run("open", func(t *testing.T) {
		var calls atomic.Int32
		core, e := checked(t, "open", func(ctx context.Context, req *rpc.CheckRequest) (*rpc.CheckResponse, error) {
			calls.Add(1)
			return never(ctx, req)
		}, dead)
		ann := enter(t, e, "tcp", "ann")
		const many = 200
		for n := range many {
			if f := ann.call(ordered("lobby", fmt.Sprint("k", n), fmt.Sprint(n), uint64(n+1))); f.GetPublished() == nil {
				t.Fatal(f)
			}
		}
		if n := calls.Load(); n > many/2 {
			t.Errorf("%d of %d messages have waited for the hook's deadline", n, many)
		}
		if f := ann.call(publish("lobby", "b", "blockword")); code(f) != protocol.Blocked {
			t.Errorf("message that the rules block: %v", f)
		}
		if n := len(core.Texts("lobby")); n != many {
			t.Errorf("the room has %d messages", n)
		}
	})
	t.Run("closed", func(t *testing.T) {
		core, e := checked(t, "closed", never, dead)
		ann := enter(t, e, "tcp", "ann")
		for range 20 { // before and after the breaker opens
			one := ann.send(ordered("lobby", "k1", "one", 1))
			two := ann.send(ordered("lobby", "k2", "two", 2))
			if f := ann.reply(one); code(f) != protocol.Unchecked || f.GetError().GetRetryAfterMs() == 0 {
				t.Fatalf("one: %v", f)
			}
			if f := ann.reply(two); code(f) != protocol.OutOfOrder {
				t.Fatalf("two: %v", f)
			}
		}
		if n := len(core.Texts("lobby")); n != 0 {
			t.Errorf("%d messages passed unchecked", n)
		}
	})
	t.Run("none is configured", func(t *testing.T) {
		core, e := checked(t, "closed", never, func(c *Config) { c.Filter.Hook.Address = "" })
		ann := enter(t, e, "tcp", "ann")
		if f := ann.call(publish("lobby", "k1", "one")); code(f) != protocol.Unchecked || f.GetError().GetRetryAfterMs() == 0 {
			t.Errorf("closed: %v", f)
		}
		setPolicy(t, core, e, func(p *rpc.Policy) { p.Hook = "open" })
		if f := ann.call(publish("lobby", "k1", "one")); f.GetPublished() == nil {
			t.Errorf("open: %v", f)
		}
	})
}

func TestSessionEndCancelsHookCalls(t *testing.T) {
	requested, ended := make(chan struct{}, 8), make(chan struct{}, 8)
	core, e := checked(t, "closed", func(ctx context.Context, _ *rpc.CheckRequest) (*rpc.CheckResponse, error) {
		requested <- struct{}{}
		<-ctx.Done()
		ended <- struct{}{}
		return nil, ctx.Err()
	})
	ann := enter(t, e, "tcp", "ann")
	for n := range 3 {
		ann.send(publish("lobby", fmt.Sprint("k", n), "text"))
	}
	for range 3 {
		<-requested
	}
	ran := stopwatch(t)
	_ = ann.conn.Close()
	for range 3 {
		<-ended
	}
	if took := ran(); took > 3*time.Second { // the deadline is 4 s
		t.Errorf("the calls ended only after %v", took)
	}
	promptly(t, "no client is connected", func() bool { return e.Sessions() == 0 })
	e.Close()
	if n := len(core.Texts("lobby")); n != 0 {
		t.Errorf("%d unchecked messages were sent", n)
	}
}

// The moderation hook responds late, wrongly or not at all, at random. Publishers that use
// the SDK must lose no message, and their messages must stay in order.
func TestUnreliableHookKeepsPublishersInOrder(t *testing.T) {
	skipIfShort(t, "waits for timers")
	t.Parallel()
	var mu sync.Mutex
	random := rand.New(rand.NewPCG(1, 2))
	core, e := checked(t, "closed", func(ctx context.Context, _ *rpc.CheckRequest) (*rpc.CheckResponse, error) {
		mu.Lock()
		n, wait := random.IntN(50), time.Duration(random.IntN(5000))*time.Microsecond
		mu.Unlock()
		select {
		case <-time.After(wait):
		case <-ctx.Done():
		}
		switch n {
		case 0:
			<-ctx.Done()
			return nil, ctx.Err()
		case 1:
			return says("garbage")
		}
		return says("pass")
	}, func(c *Config) { c.Filter.Hook.Deadline = 50 * time.Millisecond })
	const publishers, each = 3, 150
	var publishing sync.WaitGroup
	for i := range publishers {
		name := fmt.Sprint("publisher-", i)
		c := sdk(t, name, "ws", nil, e)
		publishing.Go(func() { publishSteadily(t, c, name, each, time.Millisecond) })
	}
	publishing.Wait()
	stored := inOrder(t, core.Texts("lobby"))
	if len(stored) != publishers {
		t.Errorf("the room has messages of %d publishers, want %d", len(stored), publishers)
	}
	for name, n := range stored {
		if n != each {
			t.Errorf("%s: %d messages of %d", name, n, each)
		}
	}
	faults(t, core)
}

func TestFullRoomRefusesBeforeTheHook(t *testing.T) {
	var calls atomic.Int64
	core, e := checked(t, "closed", func(_ context.Context, req *rpc.CheckRequest) (*rpc.CheckResponse, error) {
		calls.Add(1)
		time.Sleep(50 * time.Millisecond) // so that all attempts arrive before the first is decided
		return says(req.GetText())
	})
	setPolicy(t, core, e, func(p *rpc.Policy) {
		p.PublishRate = 1
		p.PublishBurst = 1
	})
	crowd := enterCrowd(t, e)
	cheer := func(int) *wire.ClientFrame { return publish("lobby", "k", "pass") }

	// The edge learns that the room is full, and then gains a token.
	crowd[:10].call(cheer)
	time.Sleep(1100 * time.Millisecond)

	// Messages that the hook blocks give their tokens back.
	for _, spammer := range crowd[:3] {
		refused(t, spammer.call(publish("lobby", "spam", "block")), protocol.Blocked)
	}
	calls.Store(0)

	stored := 0
	for _, reply := range crowd[10:].call(cheer) {
		if reply.GetPublished() == nil {
			refused(t, reply, protocol.RateLimited)
			continue
		}
		stored++
	}

	if stored == 0 {
		t.Error("no message was stored")
	}
	if got := calls.Load(); got > viewers/4 {
		t.Errorf("the hook was called %d times for %d stored messages", got, stored)
	}
}
