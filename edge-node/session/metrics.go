package session

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/barrage-im/barrage/edge-node/heartbeat"
	"github.com/barrage-im/barrage/protocol"
)

type metrics struct {
	sessions     *prometheus.GaugeVec
	connects     prometheus.Counter
	published    prometheus.Counter
	reactions    prometheus.Counter
	publishing   prometheus.Histogram
	heartbeats   prometheus.Counter
	saved        prometheus.Counter
	intervals    *prometheus.HistogramVec
	losses       *prometheus.CounterVec
	moved        prometheus.Counter
	panics       prometheus.Counter
	outbox       prometheus.Counter
	paused       prometheus.Counter
	refused      *prometheus.CounterVec
	closed       *prometheus.CounterVec
	items        *prometheus.CounterVec
	itemsDropped *prometheus.CounterVec
	moderated    *prometheus.CounterVec
}

func newMetrics(reg prometheus.Registerer, s *Server) (*metrics, error) {
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Name: "barrage_edge_" + name, Help: help})
	}
	m := &metrics{
		sessions:  prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "barrage_edge_sessions", Help: "Connections, by transport."}, []string{"transport"}),
		connects:  counter("connects_total", "Connections that were authenticated."),
		published: counter("published_total", "Publishes that were acknowledged."),
		reactions: counter("reactions_total", "Reactions that were counted."),
		publishing: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "barrage_edge_publish_seconds", Help: "From a publish's arrival to its acknowledgement.",
			Buckets: []float64{.001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10},
		}),
		heartbeats: counter("heartbeats_total", "Heartbeats sent."),
		saved:      counter("heartbeats_saved_total", "Heartbeats that were not sent, because the client's network keeps silent connections for longer than the fixed interval."),
		intervals: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "barrage_edge_heartbeat_interval_seconds", Help: "Heartbeat intervals that clients were given, by transport, access and named network.",
			Buckets: []float64{15, 25, 35, 60, 90, 130, 200, 300, 450, 600, 900, 1200, 1500},
		}, []string{"transport", "access", "network"}),
		losses: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "barrage_edge_heartbeat_losses_total", Help: "Heartbeats that did not reach their client, and silent connections that broke, by the probable cause.",
		}, []string{"verdict"}),
		moved:        counter("moved_total", "Clients asked to reconnect elsewhere."),
		panics:       counter("session_panics_total", "Panics that ended a session."),
		outbox:       counter("outbox_overflows_total", "Sessions closed because they did not read their replies."),
		paused:       counter("held_total", "Times that reading from a connection was paused, because it sent frames faster than the limit."),
		refused:      prometheus.NewCounterVec(prometheus.CounterOpts{Name: "barrage_edge_refused_total", Help: "Commands that were refused, by reason."}, []string{"reason"}),
		items:        prometheus.NewCounterVec(prometheus.CounterOpts{Name: "barrage_filter_feed_total", Help: "Items for moderation feeds, by kind."}, []string{"kind"}),
		itemsDropped: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "barrage_filter_feed_dropped_total", Help: "Items that did not reach moderation feeds, by reason."}, []string{"reason"}),
		closed:       prometheus.NewCounterVec(prometheus.CounterOpts{Name: "barrage_edge_closed_total", Help: "Connections that ended or were refused, by reason."}, []string{"reason"}),
		moderated:    prometheus.NewCounterVec(prometheus.CounterOpts{Name: "barrage_edge_moderated_total", Help: "Commands of moderators that were carried out, by action."}, []string{"action"}),
	}
	// Prometheus does not count the first value of a series as an increase.
	m.closed.WithLabelValues("client")
	m.itemsDropped.WithLabelValues("flood")
	for _, action := range []string{protocol.Retract, protocol.Mute, protocol.Unmute, protocol.Ban, protocol.Unban, protocol.Slow, protocol.Approve, protocol.Purge} {
		m.moderated.WithLabelValues(action)
	}
	for _, kind := range []string{kindFlagged, kindShadowed, kindBlocked, kindReported, protocol.KindHeld} {
		m.items.WithLabelValues(kind)
	}
	for v := heartbeat.Revived; v <= heartbeat.Closed; v++ {
		m.losses.WithLabelValues(v.String())
	}
	m.losses.WithLabelValues("rebound")
	for _, code := range protocol.Codes() {
		if code >= protocol.CloseDraining {
			m.closed.WithLabelValues(code.Name())
			continue
		}
		m.refused.WithLabelValues(code.Name())
		if code.Temporary() {
			m.itemsDropped.WithLabelValues(code.Name())
		}
	}
	if reg == nil {
		return m, nil
	}
	all := []prometheus.Collector{
		m.sessions, m.connects, m.published, m.reactions, m.publishing, m.heartbeats, m.saved, m.intervals, m.losses, m.moved, m.panics, m.outbox, m.paused, m.refused, m.closed, m.moderated, m.items, m.itemsDropped,
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "barrage_filter_waiting", Help: "Messages that wait for the external check or for a moderation feed, and the messages queued behind them."}, func() float64 { return float64(s.waitingPublishes.Load()) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "barrage_edge_region_left", Help: "1 while clients are sent to other regions, because this one is not active."}, func() float64 {
			if s.RedirectsClients() {
				return 1
			}
			return 0
		}),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "barrage_edge_connections", Help: "Connections of all transports."}, func() float64 { return float64(s.Count()) }),
	}
	for _, c := range all {
		if err := reg.Register(c); err != nil {
			return nil, err
		}
	}
	return m, nil
}
