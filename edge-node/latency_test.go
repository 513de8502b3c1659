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

	histogram := metric(t, reg, "barrage_edge_publish_seconds").GetHistogram()
	if got := histogram.GetSampleCount(); got != 3 {
		t.Errorf("histogram.SampleCount: got %v, want 3", got)
	}
	if got := histogram.GetSampleSum(); got <= 0 {
		t.Errorf("histogram.SampleSum: got %v, want more than 0", got)
	}
	if got := histogram.GetSampleSum(); got > 60 {
		t.Errorf("histogram.SampleSum: got %v, want at most 60", got)
	}
}
