package lane

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/barrage-im/barrage/protocol"
)

type metrics struct {
	resets      *prometheus.CounterVec
	pressure    prometheus.Counter
	relayBreaks prometheus.Counter
	edges       prometheus.Gauge
}

func newMetrics(reg prometheus.Registerer) *metrics {
	with := promauto.With(reg)
	m := &metrics{
		resets: with.NewCounterVec(prometheus.CounterOpts{
			Name: "barrage_core_lane_resets_total",
			Help: "Lane resets: the edge sends its unanswered commands again.",
		}, []string{"reason"}),
		pressure: with.NewCounter(prometheus.CounterOpts{
			Name: "barrage_core_lane_waits_total",
			Help: "Times that a stream was not read because too many commands were unanswered.",
		}),
		relayBreaks: with.NewCounter(prometheus.CounterOpts{
			Name: "barrage_core_relay_breaks_total",
			Help: "Streams to other nodes that broke.",
		}),
		edges: with.NewGauge(prometheus.GaugeOpts{
			Name: "barrage_core_edges",
			Help: "Edges attached to this node.",
		}),
	}
	// An alert on an increase misses the first event of a series that does not start at 0.
	for _, code := range []protocol.Code{
		protocol.NoLeader, protocol.NotLeader, protocol.Fenced, protocol.LaneUnknown, protocol.BadCommand,
		protocol.DiskFull, protocol.Overloaded, protocol.Unavailable,
	} {
		m.resets.WithLabelValues(code.Name())
	}
	return m
}
