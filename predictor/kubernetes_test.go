package predictor

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func TestProcessAddsEdgesForCPUAndSavesHistory(t *testing.T) {
	need.Tier(t, need.Slow)
	const scale, history = "/apis/apps/v1/namespaces/live/deployments/edge/scale", "/api/v1/namespaces/live/configmaps/history"
	const stored = `{"metadata":{"resourceVersion":"7"}}`
	var objects sync.Map
	objects.Store(history, stored)
	objects.Store("/apis/coordination.k8s.io/v1/namespaces/live/leases/predictor", stored)
	objects.Store(scale, `{"metadata":{"resourceVersion":"7"},"spec":{"replicas":2}}`)
	objects.Store("/apis/autoscaling/v2/namespaces/live/horizontalpodautoscalers/edge", `{"spec":{"scaleTargetRef":{"kind":"Deployment","name":"edge"},
		"maxReplicas":5,"metrics":[{"external":{"metric":{"name":"barrage_predicted_load"},"target":{"averageValue":"20k"}}}]}}`)
	object := func(path string) string {
		text, _ := objects.Load(path)
		return fmt.Sprint(text)
	}
	begun := time.Now()
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/metrics" {
			fmt.Fprintf(w, "barrage_edge_connections 1000\n# TYPE process_cpu_seconds_total counter\nprocess_cpu_seconds_total %f\n", 4*time.Since(begun).Seconds())
			return
		}
		if body, err := io.ReadAll(r.Body); err == nil && strings.Contains(string(body), `"resourceVersion":"7"`) {
			objects.Store(r.URL.Path, string(body))
		}
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, object(r.URL.Path))
	}))
	defer api.Close()

	cfg := cpuConfig()
	cfg.Tick, cfg.Step, cfg.Horizon, cfg.Plan.Lead = time.Second, 2*time.Second, 10*time.Second, 4*time.Second
	cfg.Demand.Edges, cfg.Scale.HPA, cfg.StateConfigMap = []string{api.URL + "/metrics"}, "edge", "history"
	cfg.Lease.Name, cfg.Lease.Namespace, cfg.Lease.Kubeconfig = "predictor", "live", filepath.Join(t.TempDir(), "kubeconfig")
	writeFile(t, cfg.Lease.Kubeconfig, fmt.Sprintf(`{current-context: a, contexts: [{name: a, context: {cluster: a}}], clusters: [{name: a, cluster: {server: %q}}], apiVersion: v1, kind: Config}`, api.URL))
	r := run(t, cfg)
	await.True(t, "the CPU time is published", func() bool { return r.published() >= 100_000 })
	await.True(t, "edges are added", func() bool { return strings.Contains(object(scale), `"replicas":5`) })
	r.stop()
	if !strings.Contains(object(history), `"history-`) {
		t.Errorf("no history after the shutdown: %s", object(history))
	}
}
