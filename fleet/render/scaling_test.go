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
	} {
		cfg, _ := predictorOf(t, render(t, fleet(t, "core:\n", "predictor: {"+settings+"}\ncore:\n")), "eu-1")
		if cfg.Scale.HPA != want.hpa || cfg.CPU.PerPod != want.cores {
			t.Errorf("%s: HPA %q and %v cores, want %v", settings, cfg.Scale.HPA, cfg.CPU.PerPod, want)
		}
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
