package e2e

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/testkit/tempfile"
)

func TestPredictorStartErrorHasRemedy(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	o := rig.CLI{Program: rig.Binary(t)}
	dir := t.TempDir()
	const source = "--demand-edges=http://127.0.0.1:1/metrics"
	taken := httptest.NewServer(http.NotFoundHandler())
	defer taken.Close()
	for name, c := range map[string]struct {
		args     []string
		code     int
		wantText string
	}{
		"no demand":         {nil, 2, "give one of prometheus, edges and dns"},
		"unknown flag":      {[]string{"--horizn=1h"}, 2, "did you mean --horizon"},
		"unknown tool":      {[]string{"back-test"}, 2, "backtest"},
		"no duration":       {[]string{source, "--step=often"}, 2, "--step"},
		"two sources":       {[]string{source, "--demand-dns=edges:1"}, 2, "give one of prometheus, edges and dns"},
		"mode":              {[]string{source, "--mode=on"}, 2, "use forecast-only or publish"},
		"no such file":      {[]string{"--config", filepath.Join(dir, "none.yaml")}, 2, "none.yaml"},
		"unknown key":       {[]string{"--config", tempfile.Write(t, "c.yaml", "demand:\n  promtheus: http://a\n")}, 2, ":2: demand.promtheus: unknown key; did you mean prometheus"},
		"no YAML":           {[]string{"--config", tempfile.Write(t, "c.yaml", "{\n")}, 2, ".yaml"},
		"no certificates":   {[]string{source, "--ops-listen=127.0.0.1:0", "--demand-ca-file", filepath.Join(dir, "none.pem")}, 2, "ca_file"},
		"the port is taken": {[]string{source, "--ops-listen", strings.TrimPrefix(taken.URL, "http://")}, 1, "address already in use"},
	} {
		t.Run(name, func(t *testing.T) {
			out, err := o.TryLocal(t, append([]string{"predictor"}, c.args...)...)
			var exit *exec.ExitError
			if !errors.As(err, &exit) || exit.ExitCode() != c.code || !strings.Contains(out, c.wantText) || strings.Contains(out, "goroutine ") {
				t.Errorf("%v, want exit code %d and %q:\n%s", err, c.code, c.wantText, out)
			}
		})
	}
}

func TestPredictorShutdownKeepsState(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	page := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintln(w, "barrage_edge_connections 42")
	}))
	defer page.Close()
	state := filepath.Join(t.TempDir(), "state")
	ops := rig.FreeAddress(t)
	p := rig.NewProcess(t, "predictor", rig.Binary(t), ops, "predictor", "--ops-listen", ops, "--state", state, "--state-every=24h",
		"--step=1s", "--tick=1s", "--horizon=10s", "--history=1m", "--plan-lead=3s", "--demand-edges", page.URL)
	for _, output := range []string{`msg="no stored state yet"`, `msg="stored state"`} {
		p.Start(t)
		await.True(t, "the predictor has a sample", func() bool {
			return p.Get(t.Context(), "/metrics", io.Discard) == nil && metric(t, p, `barrage_predictor_samples_total{region="local"}`) > 0
		})
		p.Stop(10 * time.Second)
		if p.Err() != nil {
			t.Errorf("ended with %v", p.Err())
		}
		if st, err := os.Stat(state); err != nil || st.Size() == 0 {
			t.Errorf("the state was not stored: %v", err)
		}
		if log := p.Tail(50); !strings.Contains(log, output) {
			t.Errorf("the log does not say %s:\n%s", output, log)
		}
	}
}
