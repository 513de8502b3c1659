package acme

import (
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/ports"
)

const domain = "chat.example.test"

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Fatalf("got %v, want an error with %q", err, text)
	}
}

// offline names a CA that is not running.
func offline(t *testing.T) Config {
	return Config{Directory: "https://" + rig.FreeAddress(t) + "/dir", Listen: rig.FreeAddress(t), Email: "ops@example.test"}
}

type testManager struct {
	*Manager
	run, stop func()
	changes   atomic.Int32
}

func open(t *testing.T, cfg Config, domain, dir string) *testManager {
	t.Helper()
	manager, err := Open(t.Context(), cfg, domain, dir, slog.New(slog.NewTextHandler(t.Output(), nil)))
	must(t, err)
	m := &testManager{Manager: manager}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	m.run = func() { running.Go(func() { m.Run(ctx, func() { m.changes.Add(1) }) }) }
	m.stop = sync.OnceFunc(func() {
		cancel()
		running.Wait()
		must(t, m.Close())
		ports.AwaitFree(t, cfg.Listen)
	})
	t.Cleanup(m.stop)
	return m
}

func (m *testManager) awaitProblem(t *testing.T, text string) {
	t.Helper()
	await.True(t, "the problem says "+text, func() bool { return strings.Contains(fmt.Sprint(m.Problem()), text) })
}

func TestOpenNamesTheRemedy(t *testing.T) {
	taken := offline(t)
	open(t, taken, domain, t.TempDir())
	for want, change := range map[string]func(*Config){
		"--tls proxy":             func(c *Config) { c.Listen = taken.Listen },
		"with a port":             func(c *Config) { c.Listen = "80" },
		"https URL":               func(c *Config) { c.Directory = "http://127.0.0.1/dir" },
		"plain address":           func(c *Config) { c.Email = "ops" },
		"contains no certificate": func(c *Config) { c.CA = "config.go" },
	} {
		cfg := offline(t)
		change(&cfg)
		_, err := Open(t.Context(), cfg, domain, t.TempDir(), slog.Default())
		wantError(t, err, want)
	}
	for _, name := range []string{"", "127.0.0.1", "*.example.test", "https://" + domain} {
		_, err := Open(t.Context(), offline(t), name, t.TempDir(), slog.Default())
		wantError(t, err, "needs a DNS name")
	}
}

func TestListenerRedirectsToHTTPS(t *testing.T) {
	cfg := offline(t)
	open(t, cfg, domain, t.TempDir())
	for path, want := range map[string]string{"/a%2Fb?c=d": "https://" + domain + "/a%2Fb?c=d", "/.well-known/acme-challenge/unknown": ""} {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+cfg.Listen+path, nil)
		must(t, err)
		res, err := http.DefaultTransport.RoundTrip(req)
		must(t, err)
		must(t, res.Body.Close())
		if got := res.Header.Get("Location"); got != want {
			t.Errorf("%s redirects to %q, want %q", path, got, want)
		}
	}
}

func TestRateLimitOutlastsRestart(t *testing.T) {
	until := time.Now().Add(48 * time.Hour).UTC().Truncate(time.Minute).Add(30 * time.Second)
	ca := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Retry-After", until.Format(http.TimeFormat))
		http.Error(w, `{"type": "urn:ietf:params:acme:error:rateLimited"}`, http.StatusTooManyRequests)
	}))
	defer ca.Close()
	cfg, dir := offline(t), t.TempDir()
	cfg.Directory, cfg.CA = ca.URL, filepath.Join(dir, "ca.pem")
	must(t, os.WriteFile(cfg.CA, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: ca.Certificate().Raw}), 0o600))
	m := open(t, cfg, domain, dir)
	m.run()
	m.awaitProblem(t, "rate limit")
	m.stop()

	m = open(t, cfg, domain, dir)
	wantError(t, m.Problem(), until.Format("2006-01-02T15:04"))
	m.stop()

	m = open(t, offline(t), domain, dir) // the limit does not apply to another CA
	m.run()
	m.awaitProblem(t, "the CA is unreachable")
}

func TestAtMostFiveOrdersFailInAnHour(t *testing.T) {
	start := time.Now()
	b := backoff{Next: start}
	for range 5 {
		b.Orders++
		b.ordered = true
		b.fail(errors.New("invalid"), b.Next)
	}
	if after := b.Next.Sub(start); after < time.Hour {
		t.Errorf("the sixth order comes after %s", after)
	}
}
