package edgenode

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

// The metric has the time from the arrival to the acknowledgement of each publish, once.
func TestAcknowledgementsAreTimed(t *testing.T) {
	reg := prometheus.NewRegistry()
	e := startEdgeWith(t, startCore(t), reg)
	c := enter(t, e, "tcp", "ann")
	for _, key := range []string{"a", "b", "b"} {
		c.call(publish("lobby", key, "hello "+key))
	}
	if h := metric(t, reg, "barrage_edge_publish_seconds").GetHistogram(); h.GetSampleCount() != 3 || h.GetSampleSum() <= 0 || h.GetSampleSum() > 60 {
		t.Errorf("the metric has %d publishes in %v s, want 3", h.GetSampleCount(), h.GetSampleSum())
	}
}
