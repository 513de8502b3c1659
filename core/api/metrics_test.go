package api

import (
	"slices"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

func TestCountersStartAtZero(t *testing.T) {
	registry := prometheus.NewRegistry()
	startAlone(t, registry)
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	reasons := map[string][]string{}
	for _, f := range families {
		for _, m := range f.GetMetric() {
			for _, label := range m.GetLabel() {
				reasons[f.GetName()] = append(reasons[f.GetName()], label.GetValue())
			}
		}
	}
	for name, want := range map[string][]string{
		"barrage_core_lane_resets_total":      {"no_leader", "not_leader", "fenced", "lane_unknown", "bad_command", "disk_full", "overloaded"},
		"barrage_core_feed_gaps_total":        {"epoch", "trimmed"},
		"barrage_core_requests_refused_total": {"forbidden", "bad_argument", "not_found", "no_leader", "not_leader", "bad_command"},
	} {
		for _, reason := range want {
			if !slices.Contains(reasons[name], reason) {
				t.Errorf("%s has no series for %s", name, reason)
			}
		}
	}
}
