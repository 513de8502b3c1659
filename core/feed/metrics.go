package feed

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	gaps          *prometheus.CounterVec
	fed           prometheus.Counter
	fedFromStore  prometheus.Counter
	feeds         prometheus.Gauge
	subscriptions prometheus.Gauge
	mirrored      prometheus.Gauge
}

func newMetrics(reg prometheus.Registerer) *metrics {
	with := promauto.With(reg)
	m := &metrics{
		gaps: with.NewCounterVec(prometheus.CounterOpts{
			Name: "barrage_core_feed_gaps_total",
			Help: "Gaps reported to feeds.",
		}, []string{"reason"}),
		fed: with.NewCounter(prometheus.CounterOpts{
			Name: "barrage_core_fed_messages_total",
			Help: "Messages sent to feeds.",
		}),
		fedFromStore: with.NewCounter(prometheus.CounterOpts{
			Name: "barrage_core_fed_from_store_total",
			Help: "Messages sent to feeds from the store because the tail no longer had them.",
		}),
		feeds: with.NewGauge(prometheus.GaugeOpts{
			Name: "barrage_core_feeds",
			Help: "Feeds open on this node.",
		}),
		subscriptions: with.NewGauge(prometheus.GaugeOpts{
			Name: "barrage_core_subscriptions",
			Help: "Rooms that the feeds of this node subscribe to.",
		}),
		mirrored: with.NewGauge(prometheus.GaugeOpts{
			Name: "barrage_core_mirrored_rooms",
			Help: "Rooms that this node follows on other nodes, because it has no replica of their shards.",
		}),
	}

	// An alert on an increase misses the first event of a series that does not start at 0.
	for _, reason := range []string{"epoch", "trimmed"} {
		m.gaps.WithLabelValues(reason)
	}
	return m
}
