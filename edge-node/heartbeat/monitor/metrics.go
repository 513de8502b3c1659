package monitor

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/barrage-im/barrage/edge-node/heartbeat"
)

type metrics struct {
	heartbeats prometheus.Counter
	saved      prometheus.Counter
	intervals  *prometheus.HistogramVec
	losses     *prometheus.CounterVec
}

func newMetrics(reg prometheus.Registerer) (*metrics, error) {
	m := &metrics{
		heartbeats: prometheus.NewCounter(prometheus.CounterOpts{Name: "barrage_edge_heartbeats_total", Help: "Heartbeats sent."}),
		saved: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "barrage_edge_heartbeats_saved_total", Help: "Heartbeats that were not sent, because the client's network keeps idle connections for longer than the fixed interval.",
		}),
		intervals: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "barrage_edge_heartbeat_interval_seconds", Help: "Heartbeat intervals that clients were given, by transport, access and named network.",
			Buckets: []float64{15, 25, 35, 60, 90, 130, 200, 300, 450, 600, 900, 1200, 1500},
		}, []string{"transport", "access", "network"}),
		losses: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "barrage_edge_heartbeat_losses_total", Help: "Heartbeats that did not reach their client, and idle connections that broke, by probable cause.",
		}, []string{"verdict"}),
	}
	// Prometheus does not count the first value of a series as an increase.
	for v := heartbeat.Revived; v <= heartbeat.Suspended; v++ {
		m.losses.WithLabelValues(v.String())
	}
	m.losses.WithLabelValues("rebound")
	if reg == nil {
		return m, nil
	}
	for _, c := range []prometheus.Collector{
		m.heartbeats, m.saved, m.intervals, m.losses,
	} {
		if err := reg.Register(c); err != nil {
			return nil, err
		}
	}
	return m, nil
}
