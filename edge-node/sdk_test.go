package edgenode

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/certs"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// A listener is a member that uses the SDK, and stores what it receives.
type listener struct {
	mu   sync.Mutex // guards the fields below
	seqs []uint64
	gaps []client.Gap
}

func (l *listener) events() client.Events {
	return client.Events{
		OnMessages: func(list []client.Message) {
			l.mu.Lock()
			defer l.mu.Unlock()
			for _, m := range list {
				l.seqs = append(l.seqs, m.Seq)
			}
		},
		OnGap: func(g client.Gap) {
			l.mu.Lock()
			defer l.mu.Unlock()
			l.gaps = append(l.gaps, g)
		},
	}
}

func (l *listener) count() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.seqs)
}

// sdk connects a client of the SDK to the edges, over one scheme.
func sdk(t *testing.T, name, scheme string, roots *x509.CertPool, edges ...*Edge) *client.Client {
	t.Helper()
	var urls []string
	for _, e := range edges {
		urls = append(urls, endpoints(e, scheme)...)
	}
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	c, err := client.Dial(ctx, client.Config{Endpoints: urls, TLS: &tls.Config{RootCAs: roots}, Token: func(context.Context) (string, error) { return "anonymous:" + name, nil }})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// Lost responses, a restart of core and the drain of an edge must not lose, duplicate or
// reorder messages.
func TestSDKLosesNothingDuringMoves(t *testing.T) {
	need.Tier(t, need.Slow)
	for _, scheme := range []string{"ws", "quic", "https"} {
		t.Run(scheme, func(t *testing.T) { t.Parallel(); nothingIsLost(t, scheme) })
	}
}

func nothingIsLost(t *testing.T, scheme string) {
	const members, publishers, each = 8, 3, 150
	core := startCore(t)
	cert, key, roots := certs.WriteSelfSigned(t, t.TempDir())
	listen := Listen{HTTP: "127.0.0.1:0"}
	if scheme != "ws" {
		listen = Listen{QUIC: "127.0.0.1:0", Cert: cert, Key: key}
	}
	first := startEdge(t, core, func(c *Config) { c.Listen, c.Drain = listen, 500*time.Millisecond })
	second := startEdge(t, core, func(c *Config) { c.Listen, c.Name = listen, "edge-2" })
	await.True(t, "the first edge knows the second", func() bool { return len(first.router.OtherEndpoints(true)) > 0 })

	var listeners []*listener
	for i := range members {
		l := &listener{}
		listeners = append(listeners, l)
		if _, err := sdk(t, fmt.Sprint("member-", i), scheme, roots, first, second).Join(t.Context(), "lobby", client.JoinOptions{}, l.events()); err != nil {
			t.Fatal(err)
		}
	}
	var publishing sync.WaitGroup
	for i := range publishers {
		name := fmt.Sprint("publisher-", i)
		c := sdk(t, name, scheme, roots, first, second)
		// A steady stream, so that every fault affects some messages.
		publishing.Go(func() { publishSteadily(t, c, name, each, 5*time.Millisecond) })
	}
	reached := func(n int) {
		t.Helper()
		await.True(t, fmt.Sprint(n, " messages"), func() bool { return len(core.Texts("lobby")) >= n })
	}
	reached(50)
	core.Silence(true)
	reached(70)
	core.Silence(false)
	core.Reset()
	reached(150)
	core.Stop()
	serveCore(t, core)
	reached(220)
	first.Drain(t.Context())
	first.Close()
	publishing.Wait()

	texts := core.Texts("lobby")
	if len(texts) != publishers*each {
		t.Errorf("the room has %d messages, want %d", len(texts), publishers*each)
	}
	inOrder(t, texts)
	for i, l := range listeners {
		await.True(t, fmt.Sprint("member ", i, " has all messages"), func() bool { return l.count() >= len(texts) })
		for at, seq := range l.seqs {
			if seq != uint64(at+1) {
				t.Fatalf("member %d: message %d has seq %d (gaps %v)", i, at, seq, l.gaps)
			}
		}
	}
	faults(t, core)
}

func TestSecondSignalDoesNotWaitForClients(t *testing.T) {
	skipIfShort(t, "waits for timers")
	t.Parallel()
	e := startEdge(t, startCore(t), func(c *Config) { c.Drain = time.Hour })
	enter(t, e, "tcp", "ann") // a client that does not move when it is asked to
	hurry := make(chan struct{})
	close(hurry)
	left := make(chan error, 1)
	go func() { left <- e.Leave(t.Context(), hurry) }()
	await.True(t, "the edge stops", func() bool { return len(left) > 0 })
	if <-left == nil {
		t.Error("stopping without draining must return an error")
	}
}

// publishSteadily sends numbered messages to the lobby, and waits for all responses.
func publishSteadily(t *testing.T, c *client.Client, name string, count int, pause time.Duration) {
	var open sync.WaitGroup
	for n := range count {
		open.Add(1)
		if err := c.PublishAsync("lobby", client.Message{Text: fmt.Sprint(name, " ", n)}, func(_ client.Ack, err error) {
			defer open.Done()
			if err != nil {
				t.Errorf("%s %d: %v", name, n, err)
			}
		}); err != nil {
			t.Errorf("%s %d: %v", name, n, err)
			open.Done()
		}
		time.Sleep(pause)
	}
	open.Wait()
}

// inOrder checks that the texts of publishSteadily are in order, and none is missing in
// between. It returns how many there are of each publisher.
func inOrder(t *testing.T, texts []string) map[string]int {
	t.Helper()
	next := map[string]int{}
	for _, text := range texts {
		name, _, _ := strings.Cut(text, " ")
		if want := fmt.Sprint(name, " ", next[name]); text != want {
			t.Fatalf("the room has %q, want %q", text, want)
		}
		next[name]++
	}
	return next
}
