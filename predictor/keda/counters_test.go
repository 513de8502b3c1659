package keda

import (
	"log/slog"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

func TestCountersStartAtZero(t *testing.T) {
	s, err := Listen(t.Context(), Config{Listen: "127.0.0.1:0"}, "eu", Published{}, slog.New(slog.DiscardHandler), prometheus.NewRegistry())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { s.grpc.Stop(); _ = s.listener.Close() }()
	for _, labels := range [][]string{{"GetMetrics", "OK"}, {"GetMetricSpec", "InvalidArgument"}, {"StreamIsActive", "OK"}} {
		if !s.requests.DeleteLabelValues(labels...) {
			t.Errorf("no series for %v", labels)
		}
	}
}
