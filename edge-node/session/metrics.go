package session

import (
	"strings"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

type metrics struct {
	sessions *prometheus.GaugeVec
	connects prometheus.Counter
	moved    prometheus.Counter
	outbox   prometheus.Counter
	paused   prometheus.Counter
	closed   *prometheus.CounterVec

	rebalanced  prometheus.Counter
	share       prometheus.Gauge
	rebalancing *prometheus.GaugeVec
}

func newMetrics(reg prometheus.Registerer, count *atomic.Int64) (*metrics, error) {
	m := &metrics{
		sessions: prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "barrage_edge_sessions", Help: "Connections, by transport."}, []string{"transport"}),
		connects: prometheus.NewCounter(prometheus.CounterOpts{Name: "barrage_edge_connects_total", Help: "Connections that were authenticated."}),
		moved:    prometheus.NewCounter(prometheus.CounterOpts{Name: "barrage_edge_moved_total", Help: "Clients asked to reconnect elsewhere."}),
		outbox:   prometheus.NewCounter(prometheus.CounterOpts{Name: "barrage_edge_outbox_overflows_total", Help: "Sessions closed because they did not read their replies."}),
		paused:   prometheus.NewCounter(prometheus.CounterOpts{Name: "barrage_edge_held_total", Help: "Times that reading from a connection was paused, because it exceeded the frame rate."}),
		closed: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "barrage_edge_closed_total", Help: "Connections that ended or were refused, by reason.",
		}, []string{"reason"}),
		rebalanced: prometheus.NewCounter(prometheus.CounterOpts{Name: "barrage_edge_rebalance_asked_total", Help: "Clients asked to move because this edge had more than its share."}),
		share:      prometheus.NewGauge(prometheus.GaugeOpts{Name: "barrage_edge_rebalance_share", Help: "Connections that this edge would have in an even region; 0 if it takes no part in rebalancing."}),
		rebalancing: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "barrage_edge_rebalance_state", Help: "1 for the state of rebalancing that this edge is in.",
		}, []string{"state"}),
	}
	m.setRebalancing(rpc.EdgeLoad_OFF)

	// Prometheus does not count the first value of a series as an increase.
	m.closed.WithLabelValues("client")
	for _, code := range protocol.Codes() {
		if code >= protocol.CloseDraining { // the codes from here on close a connection
			m.closed.WithLabelValues(code.Name())
		}
	}

	if reg == nil {
		return m, nil
	}

	for _, c := range []prometheus.Collector{
		m.sessions, m.connects, m.moved, m.outbox, m.paused, m.closed, m.rebalanced, m.share, m.rebalancing,
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "barrage_edge_connections", Help: "Connections of all transports."}, func() float64 { return float64(count.Load()) }),
	} {
		if err := reg.Register(c); err != nil {
			return nil, err
		}
	}
	return m, nil
}

func (m *metrics) setRebalancing(state rpc.EdgeLoad_State) {
	for _, name := range rpc.EdgeLoad_State_name {
		m.rebalancing.WithLabelValues(strings.ToLower(name)).Set(0)
	}
	m.rebalancing.WithLabelValues(strings.ToLower(state.String())).Set(1)
}
