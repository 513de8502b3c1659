package upstream

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/barrage-im/barrage/protocol"
)

type metrics struct {
	connected    prometheus.Gauge
	unhealthy    prometheus.Gauge
	reconnects   prometheus.Counter
	replacements prometheus.Counter
	left         prometheus.Counter
	proposals    prometheus.Counter
	commands     prometheus.Counter
	refused      *prometheus.CounterVec
	resets       *prometheus.CounterVec
}

func newMetrics(reg prometheus.Registerer) (*metrics, error) {
	m := &metrics{
		connected:    prometheus.NewGauge(prometheus.GaugeOpts{Name: "barrage_edge_core_connected", Help: "1 while this edge is connected to a core node."}),
		unhealthy:    prometheus.NewGauge(prometheus.GaugeOpts{Name: "barrage_edge_core_useless", Help: "1 while this edge is connected to a core node that cannot serve some of its rooms."}),
		reconnects:   prometheus.NewCounter(prometheus.CounterOpts{Name: "barrage_edge_core_reconnects_total", Help: "Connections to core that ended or could not be opened."}),
		replacements: prometheus.NewCounter(prometheus.CounterOpts{Name: "barrage_edge_core_handovers_total", Help: "Connections to core that were replaced by a new one without an interruption."}),
		left:         prometheus.NewCounter(prometheus.CounterOpts{Name: "barrage_edge_core_left_total", Help: "Times that this edge left a core node that could not serve it for a better one."}),
		proposals:    prometheus.NewCounter(prometheus.CounterOpts{Name: "barrage_edge_lane_proposals_total", Help: "Proposals sent to core."}),
		commands:     prometheus.NewCounter(prometheus.CounterOpts{Name: "barrage_edge_lane_commands_total", Help: "Commands sent in proposals, including repetitions."}),
		refused:      prometheus.NewCounterVec(prometheus.CounterOpts{Name: "barrage_edge_lane_refused_total", Help: "Publishes that core refused or the lane gave up, by reason."}, []string{"reason"}),
		resets:       prometheus.NewCounterVec(prometheus.CounterOpts{Name: "barrage_edge_lane_resets_total", Help: "Lanes that core reset, by reason."}, []string{"reason"}),
	}

	// Prometheus does not count the first value of a series as an increase.
	for _, code := range protocol.Codes() {
		if code.Temporary() || code == protocol.Expired {
			m.refused.WithLabelValues(code.Name())
		}
	}
	for _, code := range []protocol.Code{
		protocol.NoLeader, protocol.NotLeader, protocol.Fenced, protocol.LaneUnknown, protocol.BadCommand,
		protocol.DiskFull, protocol.Overloaded, protocol.Unavailable,
	} {
		m.resets.WithLabelValues(code.Name())
	}

	if reg == nil {
		return m, nil
	}

	for _, c := range []prometheus.Collector{m.connected, m.unhealthy, m.reconnects, m.replacements, m.left, m.proposals, m.commands, m.refused, m.resets} {
		if err := reg.Register(c); err != nil {
			return nil, err
		}
	}
	return m, nil
}
