package e2e

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/history"
	"github.com/barrage-im/barrage/protocol/ops/proc"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// A webCrowd is clients on the JavaScript SDK, half of them in Node and half in a page
// of Chromium (web/sdk-load.mjs). They write their own history.
type webCrowd struct {
	in    io.WriteCloser
	lines chan webCrowdLine

	mu     sync.Mutex // guards the field below
	counts webCrowdLine
}

// A webCrowdLine is one line of the script's output: periodic message counts, or a response.
type webCrowdLine struct {
	Node, Page, Sent        int
	Started, Quiet, Written bool
	Behind                  []string
}

type webCrowdMember struct {
	Name  string `json:"name"`
	Room  string `json:"room"`
	Token string `json:"token"`
}

// startWebCrowd lets n clients in Node and n in a page join the rooms of l, whose clock
// they share.
func startWebCrowd(t *testing.T, l *rig.Load, n int, delay time.Duration) *webCrowd {
	t.Helper()
	node := browser(t)
	members := func(kind string) (all []webCrowdMember) {
		for i := range n {
			name := fmt.Sprintf("%s-%d", kind, i)
			token, err := l.Cluster.Token(name)
			if err != nil {
				t.Fatal(err)
			}
			all = append(all, webCrowdMember{Name: name, Room: l.Rooms[i%len(l.Rooms)], Token: token})
		}
		return all
	}
	var endpoints []string
	for _, e := range l.Cluster.Endpoints {
		if strings.HasPrefix(e, "ws") {
			endpoints = append(endpoints, e)
		}
	}
	cmd := exec.Command(node, "--no-warnings", "sdk-load.mjs") //nolint:noctx // it closes its browser and exits when its input ends
	cmd.Dir = webDir
	cmd.SysProcAttr = proc.Child(syscall.SIGTERM)
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	var diagnostics strings.Builder
	cmd.Stderr = &diagnostics
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	c := &webCrowd{in: in, lines: make(chan webCrowdLine, 4)}
	read := make(chan struct{})
	go func() { defer close(read); c.read(out) }()
	t.Cleanup(func() {
		_ = in.Close()
		overdue := time.AfterFunc(20*time.Second, func() { _ = cmd.Process.Kill() })
		defer overdue.Stop()
		<-read
		if err := cmd.Wait(); err != nil || t.Failed() {
			t.Logf("sdk-load.mjs: %v\n%s", err, diagnostics.String())
		}
	})
	c.tell(t, map[string]any{
		"endpoints": endpoints, "module": "http" + strings.TrimSuffix(endpoints[0][len("ws"):], "/v1/ws") + "/sdk/barrage.js",
		"members": members("node"), "pages": members("page"), "pause": delay.Milliseconds(), "seed": uint32(l.Options.Seed),
		"begin": beginOf(t, l),
	})
	c.response(t) // the browser has started, which must not count against the timeout of progress
	return c
}

// beginOf returns the earliest and the latest possible start of l by Node's hrtime, in
// nanoseconds. Other processes may run between the readings of the two clocks, so it uses the
// fastest of several attempts.
func beginOf(t *testing.T, l *rig.Load) (between [2]string) {
	t.Helper()
	best := int64(math.MaxInt64)
	for range 100 {
		var now unix.Timespec
		before := int64(time.Since(l.Begin))
		if err := unix.ClockGettime(unix.CLOCK_MONOTONIC, &now); err != nil {
			t.Fatal(err)
		}
		after := int64(time.Since(l.Begin))
		if after-before < best {
			best, between = after-before, [2]string{fmt.Sprint(now.Nano() - after), fmt.Sprint(now.Nano() - before)}
		}
	}
	return between
}

func (c *webCrowd) tell(t *testing.T, what any) {
	t.Helper()
	if err := json.NewEncoder(c.in).Encode(what); err != nil {
		t.Fatal("sdk-load.mjs:", err)
	}
}

// read keeps the counts and passes the responses on, until the script ends.
func (c *webCrowd) read(out io.Reader) {
	defer close(c.lines)
	for lines := bufio.NewScanner(out); lines.Scan(); {
		var line webCrowdLine
		if json.Unmarshal(lines.Bytes(), &line) != nil {
			continue // not ours: a warning of the runtime
		}
		if line.Started || line.Quiet || line.Written {
			c.lines <- line
			continue
		}
		c.mu.Lock()
		c.counts = line
		c.mu.Unlock()
	}
}

func (c *webCrowd) response(t *testing.T) webCrowdLine {
	t.Helper()
	select {
	case line, ok := <-c.lines:
		if !ok {
			t.Fatal("sdk-load.mjs has ended")
		}
		return line
	case <-time.After(3 * time.Minute):
		t.Fatal("sdk-load.mjs does not answer")
	}
	return webCrowdLine{}
}

func (c *webCrowd) now() webCrowdLine {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.counts
}

// progress waits until Node and the page have n more messages acknowledged each.
func (c *webCrowd) progress(t *testing.T, n int) {
	t.Helper()
	from := c.now()
	for end := time.Now().Add(rig.Timeout); ; time.Sleep(50 * time.Millisecond) { // real processes, real time
		now := c.now()
		if now.Node >= from.Node+n && now.Page >= from.Page+n {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("Node has %d and the page %d more acknowledged messages, want %d", now.Node-from.Node, now.Page-from.Page, n)
		}
	}
}

// finish lets all clients read to the end, and checks the guarantees against what they have
// seen, including the Go clients of l.
func (c *webCrowd) finish(t *testing.T, l *rig.Load) *history.Report {
	t.Helper()
	c.tell(t, map[string]bool{"quiet": true})
	c.response(t)
	heads := logEnds(l.Complete(t))
	path := filepath.Join(t.TempDir(), "history.jsonl")
	c.tell(t, map[string]any{"heads": heads, "file": path})
	l.Behind = append(l.Behind, c.response(t).Behind...)
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	theirs, err := history.Decode(f)
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("the JavaScript clients: %+v", c.now())
	return l.Check(t, slices.Concat(l.History.Events(), theirs))
}

// TestSDKKeepsPromises kills an edge and a leader and drains a region under clients on
// the JavaScript SDK.
func TestSDKKeepsPromises(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	provePromises(t, 1, 0)
}

// TestFullSDKKeepsPromises does so until 10,000 messages were sent.
func TestFullSDKKeepsPromises(t *testing.T) {
	need.Tier(t, need.Full)
	provePromises(t, 3, 10_000)
}

func provePromises(t *testing.T, rounds, messages int) {
	const perKind = 12 // clients in Node, and as many in the page
	c := rig.StartCluster(t, rig.ClusterOptions{
		EdgeFlags: []string{"--listen-origins", "loopback"}, Regions: []string{"eu", "us", "ap"},
	})
	l := rig.StartLoad(t, c, rig.LoadOptions{Rooms: 4, PerRoom: 1, Interval: time.Second, Seed: seed(t)})
	js := startWebCrowd(t, l, perKind, 200*time.Millisecond)
	js.progress(t, 100)
	began := time.Now()
	for round := 0; round < rounds || js.now().Sent < messages; round++ {
		edge := c.Edges[round%rig.EdgeCount]
		edge.Kill()
		js.progress(t, 100)
		rig.Launch(t, edge)

		leader := c.Leader(t)
		c.Cores[leader].Kill()
		js.progress(t, 100)
		rig.Launch(t, c.Cores[leader])

		// All clients have moved to the other edge, so drain its region.
		region := []string{"us", "eu"}[round%rig.EdgeCount]
		t.Logf("barrage region drain %s:\n%s", region, c.CLI(t, 0).Run(t, "region", "drain", region))
		js.progress(t, 100)
		c.CLI(t, 0).Run(t, "region", "return", region)
	}
	t.Logf("faults took %v", time.Since(began).Round(time.Second))
	report := js.finish(t, l)
	if report.Sends < messages {
		t.Errorf("%d messages were sent, want %d", report.Sends, messages)
	}
}
