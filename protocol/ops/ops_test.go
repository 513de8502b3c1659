package ops_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/goleak"

	"github.com/barrage-im/barrage/protocol/ops"
)

func start(t *testing.T) *ops.Ops {
	t.Helper()
	o, err := ops.Start(ops.Config{Listen: "127.0.0.1:0"}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := o.Close(); err != nil {
			t.Error(err)
		}
	})
	return o
}

func get(t *testing.T, o *ops.Ops, method, path string) (int, string) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, "http://"+o.Addr().String()+path, nil)
	if err != nil {
		t.Fatal(err)
	}
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	resp, err := client.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, string(body)
}

func TestReadinessIsExplicit(t *testing.T) {
	o := start(t)
	for _, path := range []string{"/readyz", "/readyz?draining=ok", "/readyz/clients"} {
		if code, body := get(t, o, http.MethodGet, path); code != http.StatusServiceUnavailable || !strings.Contains(body, "starting") {
			t.Errorf("%s: got %d %s", path, code, body)
		}
	}
}

func TestReadinessNamesItsReasonsAndLivenessDoesNotCare(t *testing.T) {
	o := start(t)
	o.SetReady("core", errors.New("no core node answers"))
	o.SetReady("disk", errors.New("nearly full"))
	o.SetReady("disk", nil)
	code, body := get(t, o, http.MethodGet, "/readyz")
	var response struct {
		Ready   bool
		Reasons map[string]string
	}
	if err := json.Unmarshal([]byte(body), &response); err != nil {
		t.Fatal(err)
	}
	if code != http.StatusServiceUnavailable || response.Ready || len(response.Reasons) != 1 || response.Reasons["core"] != "no core node answers" {
		t.Errorf("got %d %s", code, body)
	}
	if code, _ := get(t, o, http.MethodGet, "/healthz"); code != http.StatusOK {
		t.Errorf("healthz is %d while not ready", code)
	}
	o.SetReady("core", nil)
	if code, body := get(t, o, http.MethodGet, "/readyz"); code != http.StatusOK || !strings.Contains(body, `"ready":true`) {
		t.Errorf("got %d %s", code, body)
	}
}

// Draining a region is not a fault. /readyz must stay ready, so that the process is not
// restarted. Only /readyz/clients, which balancers between regions use, must report that
// clients should go elsewhere.
func TestClientsGoElsewhereWhileTheProcessIsReady(t *testing.T) {
	o := start(t)
	check := func(want, clients int, says string) {
		t.Helper()
		for path, want := range map[string]int{"/readyz": want, "/readyz/clients": clients} {
			if code, body := get(t, o, http.MethodGet, path); code != want || !strings.Contains(body, says) {
				t.Errorf("%s: got %d %s; want %d and %q", path, code, body, want, says)
			}
		}
	}
	o.SetReady("core", nil)
	check(http.StatusOK, http.StatusOK, `"ready":true`)
	o.SetElsewhere(errors.New("eu is drained"))
	check(http.StatusOK, http.StatusServiceUnavailable, `"elsewhere":"eu is drained"`)
	o.SetElsewhere(nil)
	o.SetReady("core", errors.New("away"))
	check(http.StatusServiceUnavailable, http.StatusServiceUnavailable, `"core":"away"`)
}

// Kubernetes stops forwarding QUIC packets to a pod that is not ready, and it knows by
// itself that the pod is ending. So it asks with draining=ok. All others must learn from
// /readyz that no new clients should be sent here.
func TestDrainingCountsAsReadyOnRequest(t *testing.T) {
	o := start(t)
	check := func(plain, tolerant int) {
		t.Helper()
		for path, want := range map[string]int{
			"/readyz": plain, "/readyz?draining=no": plain, "/readyz/clients?draining=ok": plain, "/readyz?draining=ok": tolerant,
		} {
			if code, body := get(t, o, http.MethodGet, path); code != want || want != http.StatusOK && !strings.Contains(body, `"ready":false`) {
				t.Errorf("%s: got %d %s; want %d", path, code, body, want)
			}
		}
	}
	o.SetReady("core", nil)
	check(http.StatusOK, http.StatusOK)
	o.SetReady("edge", ops.ErrDraining)
	check(http.StatusServiceUnavailable, http.StatusOK)
	o.SetReady("core", fmt.Errorf("away: %w", ops.ErrDraining))
	check(http.StatusServiceUnavailable, http.StatusOK)
	o.SetReady("core", errors.New("away"))
	check(http.StatusServiceUnavailable, http.StatusServiceUnavailable)
}

func TestMetricsAndProfiles(t *testing.T) {
	o := start(t)
	c := prometheus.NewCounter(prometheus.CounterOpts{Name: "barrage_test_total", Help: "x"})
	o.Registry().MustRegister(c)
	c.Inc()
	_, body := get(t, o, http.MethodGet, "/metrics")
	for _, want := range []string{"barrage_test_total 1", "barrage_build_info{", "go_goroutines", "process_resident_memory_bytes"} {
		if !strings.Contains(body, want) {
			t.Errorf("metrics lack %s", want)
		}
	}
	for path, want := range map[string]int{
		"/debug/pprof/": 200, "/debug/pprof/heap": 200, "/debug/pprof/cmdline": 404, "/": 404, "/debug/vars": 404,
	} {
		if code, _ := get(t, o, http.MethodGet, path); code != want {
			t.Errorf("%s: got %d, want %d", path, code, want)
		}
	}
	if code, _ := get(t, o, http.MethodPost, "/metrics"); code != http.StatusMethodNotAllowed {
		t.Errorf("POST: got %d", code)
	}
}

// There is no ops listener unless it is configured.
func TestOffByDefault(t *testing.T) {
	o, err := ops.Start(ops.Config{}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	if o.Addr() != nil || o.Registry() == nil {
		t.Error("there is an ops listener")
	}
	if err := o.Close(); err != nil {
		t.Error(err)
	}
}

func TestAddressInUseIsAnError(t *testing.T) {
	o := start(t)
	if _, err := ops.Start(ops.Config{Listen: o.Addr().String()}, slog.New(slog.DiscardHandler)); err == nil {
		t.Error("two listeners on one address")
	}
	if (ops.Config{Listen: "9090"}).Validate() == nil {
		t.Error("an address without a colon was accepted")
	}
}

func TestFirstSignalDrainsAndSecondHurries(t *testing.T) {
	ctx, stop := ops.Signals(t.Context())
	defer stop()
	hurry := ops.Hurry(ctx)
	self, err := os.FindProcess(os.Getpid())
	if err != nil {
		t.Fatal(err)
	}
	signal := func() {
		if err := self.Signal(syscall.SIGTERM); err != nil {
			t.Fatal(err)
		}
	}
	signal()
	wait(t, ctx.Done())
	select {
	case <-hurry:
		t.Fatal("Hurry's channel was closed after one signal")
	default:
	}
	signal()
	wait(t, hurry)
	if ops.Hurry(context.Background()) != nil {
		t.Error("Hurry's channel is ready for a context without signals")
	}
}

// asWriter makes this test binary run as a program that writes to a closed standard
// output. Its value is the kind of program: tool or server.
const asWriter = "TEST_AS_WRITER"

func TestMain(m *testing.M) {
	if kind := os.Getenv(asWriter); kind != "" {
		if kind == "server" {
			ops.StayUp()
		}
		_, _ = io.Copy(io.Discard, os.Stdin) // until the reader is closed
		_, err := os.Stdout.WriteString("a line\n")
		fmt.Fprintln(os.Stderr, "still running after:", err)
		return
	}
	goleak.VerifyTestMain(m)
}

func TestBrokenPipeEndsToolsButNotServers(t *testing.T) {
	for kind, want := range map[string]string{"tool": "", "server": "still running after: write /dev/stdout: broken pipe\n"} {
		cmd := exec.CommandContext(t.Context(), os.Args[0])
		cmd.Env = append(os.Environ(), asWriter+"="+kind)
		var output strings.Builder
		cmd.Stderr = &output
		out, err := cmd.StdoutPipe()
		if err != nil {
			t.Fatal(err)
		}
		in, err := cmd.StdinPipe()
		if err != nil {
			t.Fatal(err)
		}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		_ = out.Close()
		_ = in.Close()
		if err := cmd.Wait(); (err == nil) != (kind == "server") || output.String() != want {
			t.Errorf("%s: ended with %v and said %q, want %q", kind, err, output.String(), want)
		}
	}
}

func wait(t *testing.T, c <-chan struct{}) {
	t.Helper()
	select {
	case <-c:
	case <-time.After(30 * time.Second):
		t.Fatal("the signal did not arrive")
	}
}
