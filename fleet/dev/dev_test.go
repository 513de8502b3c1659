package dev

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/barrage-im/barrage/filter/bundle"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/testkit/tempfile"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// A running is "barrage dev" in the background of a test.
type running struct {
	stop   func()
	output func() string
}

// launch starts it on free ports, and returns after the greeting.
func launch(t *testing.T, args ...string) *running {
	t.Helper()
	return launchWith(t, append([]string{"--http", "127.0.0.1:0", "--tcp", "127.0.0.1:0"}, args...))
}

// launchWith starts it with these arguments alone.
func launchWith(t *testing.T, args []string) *running {
	t.Helper()
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	stdout, stop := await.Start(t, "Ctrl-C", func(ctx context.Context, stdout io.Writer) error {
		return Command().Run(ctx, args, stdout, io.Discard)
	})
	return &running{stop: stop, output: stdout.String}
}

var pageURL = regexp.MustCompile(`(?m)http://([0-9.:]+)/(?:\s|$)`)

func (r *running) hosts() (list []string) {
	for _, m := range pageURL.FindAllStringSubmatch(r.output(), -1) {
		list = append(list, m[1])
	}
	return list
}

var (
	printedServer = regexp.MustCompile(`BARRAGE_CORE_SERVER=(\S+) BARRAGE_OPERATOR_TLS=([^;]+);`)
	printedToken  = regexp.MustCompile(`export TOKEN=(\S+)`)
)

// printed returns the groups of a pattern that the greeting must match.
func (r *running) printed(t *testing.T, pattern *regexp.Regexp) []string {
	t.Helper()
	found := pattern.FindStringSubmatch(r.output())
	if found == nil {
		t.Fatalf("the greeting has no %s:\n%s", pattern, r.output())
	}
	return found[1:]
}

func dial(t *testing.T, host, name string) *client.Client {
	t.Helper()
	c, err := visitor(t, host, "anonymous:"+name)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestDevKeepsMessagesInItsDirectory(t *testing.T) {
	dir := t.TempDir()
	for round := range 2 {
		dev := launch(t, "--data", dir)
		c := dial(t, dev.hosts()[0], "Ann")
		room, err := c.Join(t.Context(), "lobby", client.JoinOptions{Recent: 10}, client.Events{})
		if err != nil {
			t.Fatal(err)
		}
		ack, err := room.Publish(t.Context(), client.Message{Text: fmt.Sprintf("round %d", round)})
		if err != nil {
			t.Fatal(err)
		}
		if want := uint64(round + 1); ack.Seq != want {
			t.Errorf("round %d: seq %d; want %d: the room begins again", round, ack.Seq, want)
		}
		c.Close()
		dev.stop()
	}
}

func TestOperatorsDirectoryIsReadyToUse(t *testing.T) {
	dir := t.TempDir()
	operator := filepath.Join(dir, "operator")
	var first []byte
	for round := range 2 {
		dev := launch(t, "--data", dir)
		if !strings.Contains(dev.output(), operator) {
			t.Errorf("the greeting does not name %s", operator)
		}
		creds, err := pki.Load(operator, nil)
		if err != nil || creds.Identity().Role != pki.Operator {
			t.Fatalf("credentials: %v", err)
		}
		text, err := os.ReadFile(filepath.Join(operator, "filter.key"))
		if err != nil {
			t.Fatal(err)
		}
		if round > 0 && !bytes.Equal(text, first) {
			t.Error("the key that signs rules has changed after a restart")
		}
		first = text
		key, err := bundle.ParsePrivateKey(text)
		if err != nil {
			t.Fatal(err)
		}
		public, err := os.ReadFile(filepath.Join(operator, "filter.pub"))
		if err != nil {
			t.Fatal(err)
		}
		if keys, err := bundle.ParsePublicKeys(public); err != nil || len(keys) != 1 || !keys[0].Equal(key.Public()) {
			t.Errorf("the edges trust another key: %v", err)
		}
		if _, err := os.Stat(filepath.Join(dir, "local", "rules")); err != nil {
			t.Errorf("the edge keeps no copies of rules: %v", err)
		}
		dev.stop()
	}
}

func TestRegionsHearEachOther(t *testing.T) {
	const delay = 30 * time.Millisecond
	dev := launch(t, "--regions", "eu,us,ap", "--delay", delay.String())
	hosts := dev.hosts()
	if len(hosts) != 3 {
		t.Fatalf("pages %v; want three:\n%s", hosts, dev.output())
	}
	heard := make(chan client.Message, 10)
	far := dial(t, hosts[2], "Far")
	if _, err := far.Join(t.Context(), "lobby", client.JoinOptions{}, client.Events{OnMessages: func(list []client.Message) {
		for _, m := range list {
			heard <- m
		}
	}}); err != nil {
		t.Fatal(err)
	}
	if region := far.Session().Region; region != "ap" {
		t.Errorf("connected to region %q; want ap", region)
	}
	near := dial(t, hosts[0], "Near")
	room, err := near.Join(t.Context(), "lobby", client.JoinOptions{}, client.Events{})
	if err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	if _, err := room.Publish(t.Context(), client.Message{Text: "across"}); err != nil {
		t.Fatal(err)
	}
	if took := time.Since(began); took < 2*delay {
		t.Errorf("acknowledged after %s: no majority can have answered before %s", took, 2*delay)
	}
	select {
	case m := <-heard:
		if m.Text != "across" {
			t.Errorf("heard %q", m.Text)
		}
	case <-time.After(time.Minute):
		t.Error("the other region heard nothing")
	}
}

func TestPageLoadsNothingFromElsewhere(t *testing.T) {
	host := launch(t).hosts()[0]
	foreign := regexp.MustCompile(`(src|href|url\(|import .*from)[ =("']*(https?:)?//`)
	for path, kind := range map[string]string{
		"/": "text/html", "/main.js": "javascript", "/style.css": "text/css", "/icon.svg": "image/svg",
	} {
		status, header, body := send(t, http.MethodGet, "http://"+host+path, "")
		if status != http.StatusOK || !strings.Contains(header.Get("Content-Type"), kind) {
			t.Errorf("%s: %d, %s", path, status, header.Get("Content-Type"))
		}
		if csp := header.Get("Content-Security-Policy"); !strings.Contains(csp, "default-src 'none'") || strings.Contains(csp, "unsafe") {
			t.Errorf("%s: policy %q", path, csp)
		}
		if found := foreign.FindString(body); found != "" {
			t.Errorf("%s refers to elsewhere: %s", path, found)
		}
	}
}

func TestPagesOfThisMachineMayConnect(t *testing.T) {
	host := launch(t).hosts()[0]
	for origin, want := range map[string]int{
		"http://" + host:            http.StatusSwitchingProtocols,
		"http://127.0.0.1:8090":     http.StatusSwitchingProtocols, // the page of another region, whose clients connect here when it is drained
		"http://localhost:5173":     http.StatusSwitchingProtocols, // a development server
		"https://elsewhere.example": http.StatusForbidden,
	} {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+host+"/v1/ws", nil)
		if err != nil {
			t.Fatal(err)
		}
		for name, value := range map[string]string{
			"Origin": origin, "Connection": "Upgrade", "Upgrade": "websocket", "Sec-WebSocket-Version": "13",
			"Sec-WebSocket-Key": "AAAAAAAAAAAAAAAAAAAAAA==", "Sec-WebSocket-Protocol": "barrage.v1.json",
		} {
			req.Header.Set(name, value)
		}
		res, err := new(http.Transport).RoundTrip(req)
		if err != nil {
			t.Fatal(err)
		}
		_ = res.Body.Close()
		if res.StatusCode != want {
			t.Errorf("a page of %s is answered with %s", origin, res.Status)
		}
	}
}

func TestConfigErrorNamesFlag(t *testing.T) {
	for _, args := range [][]string{
		{"--http", "8080"},
		{"--quic", "192.0.2.1:1"},
		{"--regions", "eu,eu"},
		{"--delay", "1h"},
		{"--regions", "eu,us", "--http", "0.0.0.0:0"},
		{"--access-token-file", tempfile.Write(t, "secret", "short")},
		{"--access-token-file", tempfile.Write(t, "secret", "with a space")},
	} {
		err := Command().Run(t.Context(), args, io.Discard, io.Discard)
		if _, ok := errors.AsType[*ops.UsageError](err); !ok || !strings.Contains(err.Error(), strings.TrimSuffix(args[0], "-file")) {
			t.Errorf("%v: %v; want a usage error that names %s", args, err, args[0])
		}
	}
}

func TestBusyPortNamesItsFlag(t *testing.T) {
	busy, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer busy.Close()
	err = Command().Run(t.Context(), []string{"--http", "127.0.0.1:0", "--tcp", busy.Addr().String()}, io.Discard, io.Discard)
	if err == nil || !strings.Contains(err.Error(), "--tcp") || !strings.Contains(err.Error(), "in use") {
		t.Errorf("error %v; want one that says what to do about --tcp", err)
	}
}

func TestBusyDefaultPortsAreAvoided(t *testing.T) {
	for _, address := range []string{Default().HTTP, Default().TCP} {
		if busy, err := net.Listen("tcp", address); err == nil { // otherwise it is busy already
			defer busy.Close()
		}
	}
	dev := launchWith(t, nil)
	host := dev.hosts()[0]
	if host == Default().HTTP || !strings.Contains(dev.output(), "--http "+Default().HTTP+"; using "+host) {
		t.Fatalf("it does not say that the page has moved:\n%s", dev.output())
	}
	c := dial(t, host, "Ann")
	defer c.Close()
	if _, err := c.Join(t.Context(), "lobby", client.JoinOptions{}, client.Events{}); err != nil {
		t.Error(err)
	}

	err := Command().Run(t.Context(), []string{"--http", Default().HTTP}, io.Discard, io.Discard)
	if err == nil || !strings.Contains(err.Error(), "in use") {
		t.Errorf("with the same address given by the user: %v; want a refusal", err)
	}
}

func TestDataIsForOneServerAndOutlivesItsPort(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Chdir(t.TempDir())
	first := launch(t, "--data", "my data")
	if _, err := os.Stat(filepath.Join(strings.Trim(first.printed(t, printedServer)[1], "'"), "tls.crt")); err != nil || !strings.Contains(first.output(), "TLS='/") {
		t.Errorf("the greeting has no quoted, absolute path of the operator's directory: %v\n%s", err, first.output())
	}
	err := Command().Run(t.Context(), []string{"--data", "my data", "--http", "127.0.0.1:0", "--tcp", "127.0.0.1:0"}, io.Discard, io.Discard)
	if err == nil || !strings.Contains(err.Error(), "another dev server uses") {
		t.Errorf("a second server with the same data: %v", err)
	}
	publish := func(dev *running) uint64 {
		c := dial(t, dev.hosts()[0], "Ann")
		defer c.Close()
		room, err := c.Join(t.Context(), "lobby", client.JoinOptions{}, client.Events{})
		if err != nil {
			t.Fatal(err)
		}
		ack, err := room.Publish(t.Context(), client.Message{Text: "hello"})
		if err != nil {
			t.Fatal(err)
		}
		return ack.Seq
	}
	publish(first)
	first.stop()

	if busy, err := net.Listen("tcp", first.printed(t, printedServer)[0]); err == nil { // otherwise it is busy already
		defer busy.Close()
	}
	if seq := publish(launch(t, "--data", "my data")); seq != 2 {
		t.Errorf("seq %d after a restart on another port; want 2", seq)
	}
}

func TestTemporaryDataIsRemoved(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	launch(t).stop()
	left, err := os.ReadDir(os.Getenv("TMPDIR"))
	if err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}
