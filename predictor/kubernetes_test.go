package predictor

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/fakekube"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func TestProcessAddsEdgesForCPUAndSavesHistory(t *testing.T) {
	need.Tier(t, need.Slow)
	const deployment, history = "live/deployments/edge", "live/configmaps/history"
	api, server := fakekube.Start(t)
	api.Put(history, "{}")
	api.Put(deployment, `{"spec":{"replicas":2}}`)
	api.Put("live/horizontalpodautoscalers/edge", `{"spec":{"scaleTargetRef":{"kind":"Deployment","name":"edge"},
		"maxReplicas":5,"metrics":[{"external":{"metric":{"name":"barrage_predicted_load"},"target":{"averageValue":"20k"}}}]}}`)
	object := func(key string) string { return string(fakekube.Get[json.RawMessage](api, key)) }

	begun := time.Now()
	edge := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, "barrage_edge_connections 1000\n# TYPE process_cpu_seconds_total counter\nprocess_cpu_seconds_total %f\n", 4*time.Since(begun).Seconds())
	}))
	defer edge.Close()

	cfg := cpuConfig()
	cfg.Tick, cfg.Step, cfg.Horizon, cfg.Plan.Lead = time.Second, 2*time.Second, 10*time.Second, 4*time.Second
	cfg.Demand.Edges, cfg.Scale.HPA, cfg.StateConfigMap = []string{edge.URL + "/metrics"}, "edge", "history"
	cfg.Lease.Name, cfg.Lease.Namespace, cfg.Lease.Kubeconfig = "predictor", "live", server.Kubeconfig
	r := run(t, cfg)
	await.True(t, "the CPU time is published", func() bool { return r.published() >= 100_000 })
	await.True(t, "edges are added", func() bool { return strings.Contains(object(deployment), `"replicas":5`) })
	r.stop()
	if !strings.Contains(object(history), `"history-`) {
		t.Errorf("no history after the shutdown: %s", object(history))
	}
}
