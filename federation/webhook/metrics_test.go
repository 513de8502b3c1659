package webhook

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
)

func TestCountersStartAtZero(t *testing.T) {
	registry := prometheus.NewRegistry()
	newMetrics(registry).add("shop")
	for name, want := range map[string]int{"deliveries_total": len(results), "events_total": 1, "delivery_seconds": 1} {
		if n, err := testutil.GatherAndCount(registry, "barrage_webhook_"+name); n != want || err != nil {
			t.Errorf("%s: %d series, %v; want %d", name, n, err, want)
		}
	}
}
