package predictor

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"k8s.io/metrics/pkg/apis/external_metrics/v1beta1"

	"github.com/barrage-im/barrage/predictor/adapter"
	"github.com/barrage-im/barrage/predictor/keda"
	"github.com/barrage-im/barrage/predictor/signal"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/proc"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// A server is Debian's Prometheus, which scrapes one page.
type server struct {
	t       *testing.T
	dir     string
	address string
	cmd     *exec.Cmd
	out     bytes.Buffer
}

// prometheusOf starts a Prometheus that scrapes a page four times a second.
func prometheusOf(t *testing.T, target string) *server {
	t.Helper()
	need.Program(t, "prometheus")
	s := &server{t: t, dir: t.TempDir(), address: freePort(t)}
	text := "global: {scrape_interval: 250ms, scrape_timeout: 250ms}\nscrape_configs:\n- job_name: edge\n  static_configs: [{targets: [\"" + target + "\"]}]\n"
	writeFile(t, filepath.Join(s.dir, "prometheus.yml"), text)
	s.start()
	t.Cleanup(func() { s.kill() })
	return s
}

func freePort(t *testing.T) string {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	return ln.Addr().String()
}

func (s *server) start() {
	s.cmd = exec.CommandContext(context.WithoutCancel(s.t.Context()), "prometheus", "--config.file="+filepath.Join(s.dir, "prometheus.yml"), "--storage.tsdb.path="+filepath.Join(s.dir, "data"),
		"--web.listen-address="+s.address, "--query.lookback-delta=3s", "--log.level=error")
	s.cmd.Stdout, s.cmd.Stderr = &s.out, &s.out
	s.cmd.SysProcAttr = proc.Child(syscall.SIGKILL)
	if err := s.cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	until(s.t, "Prometheus is ready", func() bool {
		code, _, err := get(s.t, http.DefaultClient, "http://"+s.address+"/-/ready")
		return err == nil && code == http.StatusOK
	})
}

func (s *server) signal(sig os.Signal) {
	s.t.Helper()
	if err := s.cmd.Process.Signal(sig); err != nil {
		s.t.Fatal(err)
	}
}

func (s *server) kill() {
	if s.cmd != nil {
		_ = s.cmd.Process.Kill()
		_ = s.cmd.Wait()
		s.cmd = nil
	}
}

var until = await.True

func get(t *testing.T, client *http.Client, url string) (code int, body string, err error) {
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	if err != nil {
		return 0, "", err
	}
	response, err := client.Do(r)
	if err != nil {
		return 0, "", err
	}
	defer response.Body.Close()
	b, err := io.ReadAll(response.Body)
	return response.StatusCode, string(b), err
}

// A running is a predictor in this process, with all listeners.
type running struct {
	t       *testing.T
	p       *process
	ops     string
	keda    keda.ExternalScalerClient
	adapter string
	stop    func()
}

func run(t *testing.T, cfg Config) *running {
	t.Helper()
	cfg.Ops.Listen, cfg.KEDA.Listen = "127.0.0.1:0", "127.0.0.1:0"
	cfg.Adapter = adapter.Config{Listen: "127.0.0.1:0", Open: true}
	log := slog.New(slog.DiscardHandler)
	status, err := ops.Start(cfg.Ops, log)
	if err != nil {
		t.Fatal(err)
	}
	p, err := start(t.Context(), cfg, log, status)
	if err != nil {
		t.Fatal(err)
	}
	stop := inBackground(t, p.run)
	r := &running{t: t, p: p, ops: "http://" + status.Addr().String() + "/metrics"}
	conn, err := grpc.NewClient(p.listeners[0].(*keda.Server).Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	r.keda = keda.NewExternalScalerClient(conn)
	r.adapter = "https://" + p.listeners[1].(*adapter.Server).Addr().String()
	r.stop = sync.OnceFunc(func() {
		_ = conn.Close()
		stop()
		_ = status.Close()
	})
	t.Cleanup(r.stop)
	return r
}

// published is the load that KEDA gets.
func (r *running) published() float64 {
	r.t.Helper()
	ref := &keda.ScaledObjectRef{Name: "edge", Namespace: "live", ScalerMetadata: map[string]string{"targetSize": "100"}}
	got, err := r.keda.GetMetrics(r.t.Context(), &keda.GetMetricsRequest{ScaledObjectRef: ref, MetricName: keda.MetricName})
	if err != nil {
		r.t.Fatal(err) // an error could make an autoscaler do anything
	}
	return got.GetMetricValues()[0].GetMetricValueFloat()
}

// metric reads a value from the predictor's own metrics page.
func (r *running) metric(name string) float64 {
	r.t.Helper()
	_, page, err := get(r.t, http.DefaultClient, r.ops)
	if err != nil {
		r.t.Fatal(err)
	}
	for line := range strings.SplitSeq(page, "\n") {
		if rest, ok := strings.CutPrefix(line, name+" "); ok {
			v, err := strconv.ParseFloat(rest, 64)
			if err != nil {
				r.t.Fatal(err)
			}
			return v
		}
	}
	r.t.Fatalf("no metric %s", name)
	return 0
}

func errorsOf(kind string) string {
	return fmt.Sprintf("barrage_predictor_errors_total{kind=%q,region=%q}", kind, "local")
}

// newest returns the forecast from which the published load is calculated.
func (r *running) newest() signal.Forecast {
	s := r.p.service
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.newest
}

// agesToNothing reads the published load until it is 0. It fails if the load ever
// falls faster than its age allows. A sample that was read just before the source failed
// may still arrive, and may lower the load at once.
func (r *running) agesToNothing(fade time.Duration, meanwhile func()) {
	r.t.Helper()
	begun := time.Now()
	before, requested := r.newest(), begun
	last := r.published()
	for last > 0 {
		next, requestedAt := r.newest(), time.Now()
		now := r.published()
		respondedAt, after := time.Now(), r.newest()
		if fell, may := last-now, after.Load*respondedAt.Sub(requested).Seconds()/fade.Seconds(); after.At.Equal(before.At) && fell > may*1.01+1e-6 {
			r.t.Fatalf("from %v to %v in %v; at most %v may be lost", last, now, respondedAt.Sub(requested), may)
		}
		last, before, requested = now, next, requestedAt
		if time.Since(begun) > time.Minute {
			r.t.Fatalf("published %v after %v", now, time.Since(begun))
		}
		meanwhile()
		time.Sleep(20 * time.Millisecond)
	}
}

func TestPrometheusFaults(t *testing.T) {
	need.Tier(t, need.Slow)
	var load atomic.Int64
	load.Store(1000)
	page := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = fmt.Fprintf(w, "# TYPE barrage_edge_connections gauge\nbarrage_edge_connections %d\n", load.Load())
	}))
	defer page.Close()
	prom := prometheusOf(t, strings.TrimPrefix(page.URL, "http://"))
	until(t, "it has scraped", func() bool {
		_, body, err := get(t, http.DefaultClient, "http://"+prom.address+"/api/v1/query?query=barrage_edge_connections")
		return err == nil && strings.Contains(body, `"1000"`)
	})

	cfg := Default()
	cfg.Mode, cfg.State = Publish, filepath.Join(t.TempDir(), "state")
	cfg.Step, cfg.Tick, cfg.Horizon, cfg.History, cfg.Plan.Lead = time.Second, time.Second, 10*time.Second, time.Minute, 3*time.Second
	cfg.Ageing = signal.Ageing{Fresh: 2 * time.Second, Fade: 2 * time.Second}
	cfg.Demand.Prometheus, cfg.Demand.Timeout, cfg.Demand.Complete = "http://"+prom.address, 300*time.Millisecond, "min(up)"
	r := run(t, cfg)
	until(t, "1000 is published", func() bool { return r.published() >= 1000 })
	load.Store(1500)
	until(t, "more is published", func() bool { return r.published() >= 1500 })
	r.callAdapter()

	prom.signal(syscall.SIGSTOP)
	r.agesToNothing(cfg.Ageing.Fade, func() {})
	until(t, "a paused Prometheus is counted", func() bool {
		return r.metric(errorsOf("slow")) >= 1 && r.metric(`barrage_predictor_missing_samples_total{region="local"}`) >= 2
	})
	prom.signal(syscall.SIGCONT)
	until(t, "it is published again", func() bool { return r.published() >= 1500 })

	prom.kill()
	var garbage *http.Server
	replace := func() { // as soon as the predictor has noticed that Prometheus is gone
		if garbage == nil && r.metric(errorsOf("unreachable")) >= 1 {
			ln, err := net.Listen("tcp", prom.address)
			if err != nil {
				t.Fatal(err)
			}
			garbage = &http.Server{ReadHeaderTimeout: time.Second, Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte("\x00{garbage")) })}
			go func() { _ = garbage.Serve(ln) }()
		}
	}
	r.agesToNothing(cfg.Ageing.Fade, replace)
	until(t, "garbage is counted", func() bool { replace(); return garbage != nil && r.metric(errorsOf("garbage")) >= 1 })
	_ = garbage.Close()
	prom.start()
	until(t, "it is published in the end", func() bool { return r.published() >= 1500 })
	until(t, "there are samples to store", func() bool { return r.metric(`barrage_predictor_samples_total{region="local"}`) >= 5 })

	r.stop()
	h, err := readSnapshot(cfg.State, "local "+r.p.source.String(), cfg.Step, 0)
	if err != nil || h.samples() < 5 {
		t.Errorf("the stored state: %v, %v", h, err)
	}
}

// callAdapter reads the metrics as a HorizontalPodAutoscaler does.
func (r *running) callAdapter() {
	r.t.Helper()
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}, Timeout: 10 * time.Second}
	defer client.CloseIdleConnections()
	fetch := func(path string) (int, string) {
		code, body, err := get(r.t, client, r.adapter+path)
		if err != nil {
			r.t.Fatal(err)
		}
		return code, body
	}
	const group = "/apis/external.metrics.k8s.io/v1beta1"
	if code, body := fetch(group); code != 200 || !strings.Contains(body, "barrage_predicted_load") {
		r.t.Errorf("the list: %d %s", code, body)
	}
	// On a busy machine the newest sample can be too old for a moment.
	await.Success(r.t, "the adapter has both loads", func() error {
		if code, body := fetch(group + "/namespaces/live/barrage_load?labelSelector=region%3Dlocal"); code != 200 || !strings.Contains(body, `"metricName":"barrage_load"`) {
			return fmt.Errorf("the current load: %d %s", code, body)
		}
		code, body := fetch(group + "/namespaces/live/barrage_predicted_load?labelSelector=region%3Dlocal")
		var list v1beta1.ExternalMetricValueList
		if err := json.Unmarshal([]byte(body), &list); err != nil || code != 200 || list.Kind != "ExternalMetricValueList" || len(list.Items) != 1 {
			r.t.Fatalf("the metric: %d %s %v", code, body, err)
		}
		if v := list.Items[0].Value.AsApproximateFloat64(); v < 1500 || v > 1e5 {
			return fmt.Errorf("the predicted load is %v", v)
		}
		return nil
	})
	for _, path := range []string{"/namespaces/live/other", "/namespaces/live/barrage_predicted_load?labelSelector=region%3Dus"} {
		if code, body := fetch(group + path); code != http.StatusNotFound {
			r.t.Errorf("%s: %d %s", path, code, body)
		}
	}
}
