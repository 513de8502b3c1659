package edgenode

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/certs"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/token"
)

// Clients behind a NAT run in a separate process in the NAT's network. It is this test
// binary, with a nap as JSON in this environment variable.
const napEnv = "BARRAGE_TEST_NAP"

// A nap is the task of such clients: they connect, and then are silent, or send a ping at
// intervals.
type nap struct {
	URLs  []string
	Token string
	Asks  time.Duration // interval of the pings; 0: none
	Plain bool          // the client does not name its kind of network, like a page
	Both  bool          // start two clients for each URL: one tests longer silences on a separate connection, the other has a single connection
}

// A napper is the state of one client.
type napper struct {
	URL      string
	Single   bool
	Known    client.IdleLimits
	Sessions int // how often it has connected
	Asked    int
	Stall    time.Duration // of the client process
	Err      string
}

// watchStalls returns a function that reports the longest time for which this process has not run.
func watchStalls(ctx context.Context) (longest func() time.Duration) {
	const every = 10 * time.Millisecond
	var peak atomic.Int64
	go func() {
		for last := time.Now(); ctx.Err() == nil; {
			time.Sleep(every)
			now := time.Now()
			peak.Store(max(peak.Load(), int64(now.Sub(last)-every)))
			last = now
		}
	}()
	return func() time.Duration { return time.Duration(peak.Load()) }
}

// With napEnv, the test program is the client process. TestMain is for all systems.
func init() {
	if what := os.Getenv(napEnv); what != "" {
		os.Exit(takeNaps(what)) //nolint:forbidigo // this is the main function of that process
	}
}

// takeNaps is the main function of the client process. It prints the clients' states
// until its input ends.
func takeNaps(text string) int {
	var n nap
	if err := json.Unmarshal([]byte(text), &n); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	ctx, cancel := context.WithCancel(context.Background())
	var mu sync.Mutex // for the output
	out := json.NewEncoder(os.Stdout)
	var naps sync.WaitGroup
	stall := watchStalls(ctx)
	tell := func(state napper) {
		state.Stall = stall()
		mu.Lock()
		defer mu.Unlock()
		_ = out.Encode(state)
	}
	for _, url := range n.URLs {
		naps.Go(func() { n.take(ctx, url, true, tell) })
		if n.Both {
			naps.Go(func() { n.take(ctx, url, false, tell) })
		}
	}
	_, _ = io.Copy(io.Discard, os.Stdin)
	cancel()
	naps.Wait()
	return 0
}

func (n nap) take(ctx context.Context, url string, single bool, tell func(napper)) {
	state := napper{URL: url, Single: single}
	network := map[bool]string{true: "wifi", false: "cellular"}[single] // different networks, so that they do not learn from each other
	var mu sync.Mutex                                                   // guards state
	if n.Plain {
		network = ""
	}
	c, err := client.Dial(ctx, client.Config{
		Endpoints: []string{url}, Background: true, SingleConnection: single, Network: network, TLS: &tls.Config{InsecureSkipVerify: true}, // the certificate is made by the test
		Token: func(context.Context) (string, error) { return n.Token, nil },
		OnState: func(s client.State) {
			mu.Lock()
			defer mu.Unlock()
			if s.Phase == client.Connected {
				state.Sessions++
			}
		},
	})
	if err != nil {
		tell(napper{URL: url, Err: err.Error()})
		return
	}
	defer c.Close()
	tick := time.NewTicker(250 * time.Millisecond)
	defer tick.Stop()
	requested := time.Now()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if n.Asks > 0 && time.Since(requested) >= n.Asks {
			_, err := c.Ping(ctx)
			mu.Lock()
			if err != nil {
				state.Err = err.Error()
			}
			state.Asked++
			mu.Unlock()
			requested = time.Now()
		}
		mu.Lock()
		state.Known = c.IdleLimits()
		now := state
		mu.Unlock()
		tell(now)
	}
}

// nap starts clients. It calls look with each state that they print, until look returns
// true.
func (n *nat) nap(t *testing.T, what nap, look func(napper) (enough bool)) {
	t.Helper()
	text, err := json.Marshal(what)
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), "ip", "netns", "exec", n.client, os.Args[0])
	cmd.Env = append(os.Environ(), napEnv+"="+string(text))
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewScanner(out)
	for enough := false; !enough && lines.Scan(); {
		var state napper
		if err := json.Unmarshal(lines.Bytes(), &state); err != nil {
			t.Fatalf("%q: %v", lines.Text(), err)
		}
		enough = look(state)
	}
	_ = in.Close()
	go func() { _, _ = io.Copy(io.Discard, out) }()
	if err := cmd.Wait(); err != nil {
		t.Errorf("the clients: %v", err)
	}
}

// edgeBehind starts an edge on the server's side of a NAT, and returns it with a token
// for it.
func edgeBehind(t *testing.T, n *nat, change func(*Config)) (e *Edge, raw string) {
	t.Helper()
	core := startCore(t)
	sign, trust := signer(t)
	cert, key, _ := certs.WriteSelfSigned(t, t.TempDir())
	n.atServer(t, func() {
		e = startEdge(t, core, trust, func(c *Config) {
			c.Listen = Listen{HTTP: natServer + ":0", TCP: natServer + ":0", QUIC: natServer + ":0", Cert: cert, Key: key}
			c.Limits.HeartbeatTimeout = 2 * time.Second
			change(c)
		})
	})
	return e, sign("ann", time.Hour, token.Grant{Pattern: "*", Role: "member"})
}

// Four kinds of NAT drop a connection after a silence of 8 s. Silent clients behind them
// must find out how long they may be silent.
func TestHeartbeatLearnsNATTimeout(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	const forgets = 8 * time.Second
	// The NAT counts from the last packet. That is an acknowledgement, a little later
	// than the frame from which the edge counts.
	const acknowledged = 200 * time.Millisecond
	for kind := range natKinds {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			n := newNAT(t, kind, forgets)
			e, raw := edgeBehind(t, n, func(c *Config) { c.Adaptive.Floor, c.Adaptive.Cap = 2*time.Second, time.Minute })
			urls := endpoints(e, "tcp", "ws", "quic")
			if len(urls) != 3 {
				t.Fatalf("the edge listens at %v", e.Endpoints())
			}
			began, learnt, stall := time.Now(), map[string]bool{}, watchStalls(t.Context())
			n.nap(t, nap{URLs: urls, Token: raw, Both: true}, func(s napper) bool {
				if s.Err != "" {
					t.Errorf("%s: %s", s.URL, s.Err)
				}
				who := fmt.Sprintf("%s, single connection %v", s.URL, s.Single)
				if k := s.Known; !learnt[who] && k.Dead > 0 && k.Proven >= forgets*13/16 && k.Dead < k.Proven*5/4 {
					learnt[who] = true
					t.Logf("%s: %v after %v, with %d connections", who, k.Proven, time.Since(began).Round(time.Second), s.Sessions)
					// A process that stalls sends its last packet late, so the NAT sees a shorter silence than the edge.
					// The allowance is bounded, or a long stall would excuse any result.
					if late := min(stall()+s.Stall, forgets/2); k.Proven > forgets+acknowledged+late {
						t.Errorf("%s: %v is considered safe, but the NAT drops connections after %v; the processes stalled for %v", who, k.Proven, forgets, late)
					}
					// A probe connection of another client has keepalives until its handshake ends.
					await.True(t, "the kernel sends no keepalives", func() bool { return !strings.Contains(n.timers(t), "keepalive") })
				}
				return s.Err != "" || len(learnt) == 2*len(urls) || time.Since(began) > 3*time.Minute
			})
			if len(learnt) != 2*len(urls) {
				t.Errorf("only these clients have learnt the NAT's timeout: %v", learnt)
			}
		})
	}
}

// The NAT drops the connection during each silence, and then assigns another port. A QUIC
// connection must continue through that without an error.
func TestQUICSurvivesNATExpiry(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	const forgets, times = 2 * time.Second, 10
	n := newNAT(t, "rebinding", forgets)
	e, raw := edgeBehind(t, n, func(*Config) {})
	n.nap(t, nap{URLs: endpoints(e, "quic"), Token: raw, Asks: 2 * forgets}, func(s napper) bool {
		if s.Err != "" || s.Sessions > 1 {
			t.Errorf("after %d silences: connected %d times, %s", s.Asked, s.Sessions, s.Err)
			return true
		}
		return s.Asked >= times
	})
}
