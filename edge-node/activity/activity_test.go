package activity_test

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/edge-node/activity"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestReportCoversActivitySinceLastReport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		counter := func() prometheus.Counter { return prometheus.NewCounter(prometheus.CounterOpts{Name: "c"}) }
		s := activity.Sources{
			Clients: func() int { return 3 }, Published: counter(), Delivered: counter(), Panics: counter(),
			Refused: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "r"}, []string{"reason"}),
			Latency: prometheus.NewHistogram(prometheus.HistogramOpts{Name: "l", Buckets: []float64{.01, .1, 1}}),
		}
		s.Published.Add(1000)
		reports := make(chan *rpc.EdgeActivity, 1)
		go activity.Run(t.Context(), s, func(_ context.Context, r *rpc.EdgeActivity) error { reports <- r; return nil })
		expect := func(want *rpc.EdgeActivity) {
			t.Helper()
			if got := <-reports; !proto.Equal(got, want) {
				t.Errorf("got %v, want %v", got, want)
			}
		}
		expect(&rpc.EdgeActivity{Clients: 3})

		s.Published.Add(10)
		s.Delivered.Add(30)
		for reason, n := range map[string]float64{"timeout": 2, "rate_limited": 4, "blocked": 2, "draining": 100} {
			s.Refused.WithLabelValues(reason).Add(n)
		}
		for _, seconds := range []float64{.02, .03, 7} {
			s.Latency.Observe(seconds)
		}
		latency := []*rpc.LatencyBucket{{FromMs: 10, ToMs: 100, Count: 2}, {FromMs: 1000, ToMs: 1000, Count: 1}}
		expect(&rpc.EdgeActivity{Clients: 3, PublishedPerS: 5, DeliveredPerS: 15, ErrorsPerS: 1, RefusedPerS: 3, Latency: latency})
		for range 4 {
			expect(&rpc.EdgeActivity{Clients: 3, Latency: latency})
		}
		expect(&rpc.EdgeActivity{Clients: 3})
	})
}

// Prometheus adds an infinite bucket to a histogram once a traced observation is above the highest bound.
func TestReportCountsTracedPublishAboveHighestBound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		counter := prometheus.NewCounter(prometheus.CounterOpts{Name: "c"})
		latency := prometheus.NewHistogram(prometheus.HistogramOpts{Name: "l", Buckets: []float64{1, 10}})
		sources := activity.Sources{
			Clients: func() int { return 1 }, Published: counter, Delivered: counter, Panics: counter, Latency: latency,
			Refused: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "r"}, []string{"reason"}),
		}

		reports := make(chan *rpc.EdgeActivity, 1)
		go activity.Run(t.Context(), sources, func(_ context.Context, r *rpc.EdgeActivity) error {
			reports <- r
			return nil
		})
		synctest.Wait()
		latency.(prometheus.ExemplarObserver).ObserveWithExemplar(11, prometheus.Labels{"trace_id": "1"})

		got := (<-reports).GetLatency()
		want := &rpc.LatencyBucket{FromMs: 10_000, ToMs: 10_000, Count: 1}
		if len(got) != 1 || !proto.Equal(got[0], want) {
			t.Errorf("got %v, want %v", got, want)
		}
	})
}
