package trace

import (
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
)

func TestCountersStartAtZero(t *testing.T) {
	registry := prometheus.NewRegistry()
	met, err := newMetrics(registry)
	if err != nil {
		t.Fatal(err)
	}
	o := &outlet{destination: "collector", batchSize: 1, batchInterval: time.Second}
	o.open(1, met)
	defer func() { o.cancel(); <-o.done }()
	if n, err := testutil.GatherAndCount(registry); n != 4 || err != nil {
		t.Errorf("%d series, %v; want sent, full, failed and rejected", n, err)
	}
}
