package rules

import (
	"context"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/barrage-im/barrage/edge-node/backend"
	"github.com/barrage-im/barrage/edge-node/overload"
	"github.com/barrage-im/barrage/filter"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/tempfile"
)

// As in package backend.
const (
	breakAfter  = 5
	minBreak    = 500 * time.Millisecond
	maxBreak    = 10 * time.Second
	minWait     = 100 * time.Millisecond
	maxDeadline = backend.MaxDeadline
)

// checker is a hook that calls a function of the test.
type checker struct {
	rpc.UnimplementedHookServer
	check func(context.Context, *rpc.CheckRequest) (*rpc.CheckResponse, error)
}

func (c *checker) Check(ctx context.Context, req *rpc.CheckRequest) (*rpc.CheckResponse, error) {
	return c.check(ctx, req)
}

type checkFunc = func(context.Context, *rpc.CheckRequest) (*rpc.CheckResponse, error)

func serveHook(t *testing.T, check checkFunc, opts ...grpc.ServerOption) string {
	t.Helper()
	ln := listen(t, "127.0.0.1:0")
	serveGRPC(t, ln, check, opts...)
	return ln.Addr().String()
}

func listen(t *testing.T, address string) net.Listener {
	t.Helper()
	ln, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	return ln
}

func serveGRPC(t *testing.T, ln net.Listener, check checkFunc, opts ...grpc.ServerOption) {
	server := grpc.NewServer(opts...)
	rpc.RegisterHookServer(server, &checker{check: check})
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = server.Serve(ln)
	}()
	t.Cleanup(func() { server.Stop(); <-done })
}

// A kind of moderation hook, for tests that all kinds have to pass.
type kind struct {
	scheme string
	serve  func(t *testing.T, ln net.Listener, check checkFunc)
}

func forEachKind(t *testing.T, test func(t *testing.T, k kind)) {
	t.Run("gRPC", func(t *testing.T) {
		test(t, kind{serve: func(t *testing.T, ln net.Listener, check checkFunc) { serveGRPC(t, ln, check) }})
	})
	t.Run("HTTP", func(t *testing.T) { test(t, kind{"http://", serveJSON}) })
}

// start returns the address of a new service.
func (k kind) start(t *testing.T, check checkFunc) string {
	t.Helper()
	ln := listen(t, "127.0.0.1:0")
	k.serve(t, ln, check)
	return k.scheme + ln.Addr().String()
}

func newHook(t *testing.T, address string, change ...func(*HookConfig)) *Hook {
	t.Helper()
	cfg := Default().Hook
	cfg.Address, cfg.Deadline = address, maxDeadline // tests of slow services have their own
	if strings.Contains(address, "://") {
		cfg.Secret = tempfile.Write(t, "file", secretText)
	}
	for _, f := range change {
		f(&cfg)
	}
	h, err := NewHook(cfg, nil, slog.New(slog.DiscardHandler), prometheus.NewRegistry())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = h.Close() })
	return h
}

type hookResult struct {
	HookResponse
	ok, requested bool
}

func callHook(t *testing.T, h *Hook, text string) hookResult {
	t.Helper()
	responses := make(chan hookResult, 1)
	paused := func() float64 { return testutil.ToFloat64(h.met.failures.WithLabelValues("open")) }
	before := paused()
	if !h.Check(t.Context(), overload.Chat, &rpc.CheckRequest{Text: text}, func(a HookResponse, o backend.Outcome) {
		responses <- hookResult{a, o == backend.Responded, paused() == before}
	}) {
		return hookResult{}
	}
	select {
	case a := <-responses:
		return a
	case <-time.After(maxDeadline + 5*time.Second):
		t.Fatal("the callback was not called")
		return hookResult{}
	}
}

func TestHookResponsesAndGarbage(t *testing.T) { forEachKind(t, hookResponsesAndGarbage) }

func hookResponsesAndGarbage(t *testing.T, k kind) {
	responses := map[string]*rpc.CheckResponse{
		"pass":               {Verdict: "pass", Text: "ignored"},
		"mask":               {Verdict: "mask", Text: "***", Reason: "rude", Categories: []string{"insult"}},
		"block":              {Verdict: "block"},
		"long reason":        {Verdict: "flag", Reason: strings.Repeat("ü", 1000)},
		"nothing":            {},
		"garbage":            {Verdict: "BLOCK!"},
		"long text":          {Verdict: "mask", Text: strings.Repeat("*", 100_000)},
		"too large":          {Verdict: "mask", Text: strings.Repeat("*", 1<<20)},
		"many categories":    {Verdict: "flag", Categories: make([]string, 9)},
		"no category at all": {Verdict: "flag", Categories: []string{strings.Repeat("c", 33)}},
	}
	address := k.start(t, func(_ context.Context, req *rpc.CheckRequest) (*rpc.CheckResponse, error) {
		return responses[req.GetText()], nil
	})
	for text, want := range map[string]filter.Action{"pass": filter.Pass, "mask": filter.Mask, "block": filter.Block, "long reason": filter.Flag} {
		a := callHook(t, newHook(t, address), text)
		if !a.ok || a.Action != want || len(a.Reason) > maxReason || string(a.Text) != map[bool]string{true: "***"}[text == "mask"] {
			t.Errorf("%s: %+v", text, a)
		}
	}
	for text := range responses {
		if _, err := filter.ParseAction(text); err == nil || text == "long reason" {
			continue
		}
		if a := callHook(t, newHook(t, address), text); a.ok || !a.requested {
			t.Errorf("%s was accepted as an answer: %+v", text, a)
		}
	}
}

func TestSlowHookTimesOut(t *testing.T) {
	forEachKind(t, aSlowHookIsNotWaitedForBeyondItsDeadline)
}

func aSlowHookIsNotWaitedForBeyondItsDeadline(t *testing.T, k kind) {
	address := k.start(t, func(ctx context.Context, _ *rpc.CheckRequest) (*rpc.CheckResponse, error) {
		<-ctx.Done()
		return nil, ctx.Err()
	})
	h := newHook(t, address, func(c *HookConfig) { c.Deadline, c.InFlight = 50*time.Millisecond, 2 })
	var began time.Time // before the breaker opened
	for range breakAfter {
		began = time.Now()
		if a := callHook(t, h, "x"); a.ok || !a.requested {
			t.Fatalf("%+v", a)
		}
	}
	calls := 0
	for range 100 { // these must not wait for the hook's deadline
		if callHook(t, h, "x").requested {
			calls++
		}
	}
	// On a slow machine a cooldown may end, and then one call tries the hook again.
	if took := time.Since(began); calls > min(int(took/minBreak), breakAfter) {
		t.Errorf("%d calls were made in %v, although the breaker should be open", calls, took)
	}
	if h.Wait() < minWait || h.Wait() > maxBreak {
		t.Errorf("clients have to wait %v", h.Wait())
	}
}

func TestDeadHookRecovers(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for the pause of the breaker")
	}
	forEachKind(t, aDeadHookComesBack)
}

// A deadListener closes every connection until it is alive. It keeps its port, which
// another process could take if the listener were closed.
type deadListener struct {
	net.Listener
	alive atomic.Bool
}

func (l *deadListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil || l.alive.Load() {
			return conn, err
		}
		_ = conn.Close()
	}
}

func aDeadHookComesBack(t *testing.T, k kind) {
	ln := &deadListener{Listener: listen(t, "127.0.0.1:0")}
	k.serve(t, ln, func(context.Context, *rpc.CheckRequest) (*rpc.CheckResponse, error) {
		return &rpc.CheckResponse{Verdict: "flag"}, nil
	})
	h := newHook(t, k.scheme+ln.Addr().String())
	for range breakAfter {
		if a := callHook(t, h, ""); a.ok {
			t.Fatal("got an answer from a dead hook")
		}
	}
	ln.alive.Store(true)
	await.True(t, "the hook answers after it was started", func() bool { return callHook(t, h, "").ok })
}

func TestHookTLSNeedsTheRoleHook(t *testing.T) {
	ca, err := pki.NewCA("test", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	mine, err := ca.Issue(pki.Edge, "edge-1", nil, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	if err := mine.Write(dir); err != nil {
		t.Fatal(err)
	}
	for role, want := range map[pki.Role]bool{pki.Hook: true, pki.Edge: false} {
		its, err := ca.Issue(role, "checker", nil, time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		secure, err := its.Credentials()
		if err != nil {
			t.Fatal(err)
		}
		address := serveHook(t, func(context.Context, *rpc.CheckRequest) (*rpc.CheckResponse, error) {
			return &rpc.CheckResponse{Verdict: "pass"}, nil
		}, grpc.Creds(credentials.NewTLS(secure.ServerConfig("h2"))))
		h := newHook(t, address, func(c *HookConfig) { c.TLS = dir })
		if a := callHook(t, h, ""); a.ok != want {
			t.Errorf("a service of role %s: %+v", role, a)
		}
	}
}

func TestConfigurationsThatAreRefused(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Config)
		want   string
	}{
		"hook elsewhere in plain text": {func(c *Config) { c.Hook.Address = "checker.example.com:443" }, "hook.tls"},
		"hook without port":            {func(c *Config) { c.Hook.Address = "localhost" }, "host:port"},
		"tls without address":          {func(c *Config) { c.Hook.TLS = "dir" }, "hook.tls: set hook.address"},
		"secret without address":       {func(c *Config) { c.Hook.Secret = "file" }, "hook.secret: set hook.address"},
		"secret for gRPC":              {func(c *Config) { c.Hook.Address, c.Hook.Secret = "localhost:1", "file" }, "begins with https://"},
		"deadline too long":            {func(c *Config) { c.Hook.Address, c.Hook.Deadline = "localhost:1", time.Minute }, "hook.deadline"},
		"deadline of nothing":          {func(c *Config) { c.Hook.Address, c.Hook.Deadline = "localhost:1", 0 }, "hook.deadline"},
		"in flight":                    {func(c *Config) { c.Hook.Address, c.Hook.InFlight = "localhost:1", 1<<20 }, "hook.in_flight"},
		"keys":                         {func(c *Config) { c.Keys = make([]string, maxKeys+1) }, "keys"},
	} {
		cfg := Default()
		c.change(&cfg)
		if err := cfg.Validate(); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if err := Default().Validate(); err != nil {
		t.Error(err)
	}
	for name, content := range map[string]string{"not PEM": "key", "private": "-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n", "cut": "-----BEGIN PUBLIC KEY-----\nAAAA\n-----END PUBLIC KEY-----\n"} {
		if _, err := readKeys([]string{tempfile.Write(t, "file", content)}); err == nil {
			t.Errorf("%s was accepted as a key", name)
		}
	}
	if _, err := readKeys([]string{"nowhere"}); err == nil || strings.Count(err.Error(), "nowhere") != 1 {
		t.Errorf("a missing file: %v", err)
	}
}
