package edgenode

import (
	"slices"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

// Prometheus does not count the first value of a series as an increase, so the first burst
// on a new edge would fire no alert.
func TestCountersByReasonStartAtZero(t *testing.T) {
	t.Parallel()
	reg := prometheus.NewRegistry()
	startEdgeWith(t, startCore(t), reg)
	families, err := reg.Gather()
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
		"barrage_edge_closed_total":             {"client", "slow_consumer", "edge_full"},
		"barrage_edge_refused_total":            {"overloaded", "unavailable", "timeout", "corrupt", "disk_full", "keys_full"},
		"barrage_edge_lane_refused_total":       {"timeout", "expired"},
		"barrage_edge_lane_resets_total":        {"no_leader"},
		"barrage_edge_gaps_total":               {"slow"},
		"barrage_edge_dropped_total":            {"corrupt"},
		"barrage_edge_handshakes_refused_total": {"tls"},
		"barrage_auth_refused_total":            {"expired"},
		"barrage_filter_refused_total":          {"signature"},
		"barrage_edge_sanctions_total":          {"ban"},
		"barrage_edge_moderated_total":          {"retract"},
		"barrage_edge_heartbeat_losses_total":   {"expired"},
		"barrage_filter_feed_total":             {"held"},
		"barrage_filter_feed_dropped_total":     {"flood"},
	} {
		for _, reason := range want {
			if !slices.Contains(reasons[name], reason) {
				t.Errorf("a new edge has no series %s{reason=%q}", name, reason)
			}
		}
	}
}
