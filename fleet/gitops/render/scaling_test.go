package render

import (
	"strings"
	"testing"
)

func TestPredictorFollowsAutoscaler(t *testing.T) {
	for settings, want := range map[string]struct {
		hpa   string
		cores float64
	}{
		"mode: forecast-only":             {"", 0.7},
		"mode: publish":                   {"edge", 0.7},
		"mode: publish, autoscaler: keda": {"keda-hpa-edge", 0.7},

		"mode: publish, config: {scale: {hpa: ''}, cpu: {per_pod: 0}}": {},
		"config: {plan: {per_pod: 0}}":                                 {},
		"mode: publish, config: {lease: {name: ''}}":                   {"", 0.7},

		"prometheus: 'http://prometheus:9090', config: {demand: {prometheus: '', dns: 'edges:8090'}}": {"", 0.7},
		"config: {demand: {dns: ''}}, env: {BARRAGE_DEMAND_PROMETHEUS: 'http://prometheus:9090'}":     {},
		"prometheus: 'http://prometheus:9090', env: {BARRAGE_DEMAND_QUERY: sum(viewers)}":             {},
	} {
		t.Run(settings, func(t *testing.T) {
			cfg, _ := predictorOf(t, render(t, fleet(t, "core:\n", "predictor: {"+settings+"}\ncore:\n")), "eu-1")
			if cfg.Scale.HPA != want.hpa || cfg.CPU.PerPod != want.cores {
				t.Errorf("HPA %q and %v cores, want %v", cfg.Scale.HPA, cfg.CPU.PerPod, want)
			}
		})
	}
}

func TestPredictorQueriesOnlyItsCluster(t *testing.T) {
	cfg, _ := predictorOf(t, render(t, fleet(t, "core:\n", "predictor: {prometheus: 'http://prometheus:9090'}\ncore:\n",
		"min: 3, max: 60}\n", "min: 3, max: 60}\n      - {name: eu-2, domain: eu-2.example.com, learners: 1}\n")), "eu-2")
	for _, query := range []string{cfg.Demand.Query, cfg.Demand.Complete, cfg.Plan.Ready, cfg.CPU.Query} {
		if !strings.Contains(query, `barrage_cluster=~"eu-2|"`) {
			t.Errorf("%q also selects other clusters", query)
		}
	}
}

// A Prometheus that needs another query may not have the fleet's labels.
func TestOwnQueryKeepsDefaultPodCount(t *testing.T) {
	cfg, _ := predictorOf(t, render(t, fleet(t, "core:\n", "predictor: {prometheus: 'http://prometheus:9090', config: {demand: {query: sum(viewers)}}}\ncore:\n")), "eu-1")
	if strings.Contains(cfg.Plan.Ready, "namespace") {
		t.Errorf("plan.ready is %q", cfg.Plan.Ready)
	}
}
