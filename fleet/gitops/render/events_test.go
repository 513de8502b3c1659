package render

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/predictor"
	"github.com/barrage-im/barrage/protocol/format/schedule"
	"github.com/barrage-im/barrage/protocol/ops/config"
)

// predictorOf reads the rendered files of a cluster's predictor as the predictor does, and returns
// the load that is announced on a Friday at 20:30 in Berlin.
func predictorOf(t *testing.T, files Files, cluster string) (cfg predictor.Config, announced float64) {
	t.Helper()
	m := find[corev1.ConfigMap](t, files, cluster, "predictor")
	var environ []string
	for _, e := range find[appsv1.Deployment](t, files, cluster, "predictor").Spec.Template.Spec.Containers[0].Env {
		environ = append(environ, e.Name+"="+e.Value)
	}
	cfg = predictor.Default()
	if err := config.Check(&cfg, []byte(m.Data["predictor.yaml"]), environ); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "events.yaml")
	if err := os.WriteFile(path, []byte(m.Data[filepath.Base(cfg.Events)]), 0o600); err != nil {
		t.Fatal(err)
	}
	rules, err := schedule.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return cfg, schedule.New(rules, cfg.Region, cfg.EventsShare).At(time.Date(2026, 12, 4, 19, 30, 0, 0, time.UTC))
}

func TestPredictorsGetEventsAndALimit(t *testing.T) {
	files := render(t, fleet(t,
		"core:\n", "predictor:\n  events:\n  - {start: 20:00, end: 22:00, days: [fri], timezone: Europe/Berlin, size: 4000000, region: eu}\ncore:\n",
		"min: 3, max: 60}\n", "min: 3, max: 60}\n      - {name: eu-2, domain: eu-2.example.com, learners: 1}\n"))
	for cluster, want := range map[string]float64{"eu-1": 3e6, "eu-2": 1e6, "us-1": 0} {
		if cfg, announced := predictorOf(t, files, cluster); announced != want || cfg.Plan.Max != 0 || cfg.EventsURL == "" {
			t.Errorf("%s: %v is announced, of at most %v, and events come from %q", cluster, announced, cfg.Plan.Max, cfg.EventsURL)
		}
	}
	files = render(t, fleet(t, "core:\n", "federation: {replicas: 0}\npredictor: {max: 50000}\ncore:\n"))
	if cfg, _ := predictorOf(t, files, "eu-1"); cfg.EventsURL != "" || cfg.Plan.Max != 50000 {
		t.Errorf("without federation: %q, at most %v", cfg.EventsURL, cfg.Plan.Max)
	}
}

// The predictor publishes an event one lead before its start, so all its pods must be created then.
func TestAutoscalerReachesAnnouncedSizeInOneStep(t *testing.T) {
	const lowest, highest = 3, 60
	for _, autoscaler := range []string{spec.Adapter, spec.KEDA} {
		var scaler struct {
			Spec struct {
				Behavior *autoscalingv2.HorizontalPodAutoscalerBehavior
				Advanced struct {
					HorizontalPodAutoscalerConfig autoscalingv2.HorizontalPodAutoscalerSpec
				}
			}
		}
		objects(t, render(t, fleet(t, "core:\n", "predictor: {mode: publish, autoscaler: "+autoscaler+"}\ncore:\n")), func(name, kind string, raw []byte) {
			if (kind == "HorizontalPodAutoscaler" || kind == "ScaledObject") && strings.Contains(name, "/eu-1/") {
				if err := yaml.Unmarshal(raw, &scaler); err != nil {
					t.Fatal(err)
				}
			}
		})
		up := cmp.Or(scaler.Spec.Behavior, scaler.Spec.Advanced.HorizontalPodAutoscalerConfig.Behavior).ScaleUp
		enough := func(p autoscalingv2.HPAScalingPolicy) bool {
			return p.Type == autoscalingv2.PodsScalingPolicy && lowest+p.Value >= highest
		}
		if *up.StabilizationWindowSeconds != 0 || *up.SelectPolicy != autoscalingv2.MaxChangePolicySelect || !slices.ContainsFunc(up.Policies, enough) {
			t.Errorf("%s: %d pods cannot become %d in one step: %v", autoscaler, lowest, highest, up)
		}
	}
}
