package api

import (
	"errors"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barrage-im/barrage/protocol"
)

type metrics struct {
	refused       *prometheus.CounterVec
	denied        *prometheus.CounterVec
	declined      *prometheus.CounterVec
	resets        *prometheus.CounterVec
	gaps          *prometheus.CounterVec
	pressure      prometheus.Counter
	relayBreaks   prometheus.Counter
	fed           prometheus.Counter
	fedFromStore  prometheus.Counter
	reactCommands prometheus.Counter
	events        prometheus.Counter
	eventsLost    *prometheus.CounterVec
	edges         prometheus.Gauge
	feeds         prometheus.Gauge
	subscriptions prometheus.Gauge
	clockAhead    prometheus.Gauge
	level         prometheus.Gauge
	understood    prometheus.Gauge
}

func newMetrics(reg prometheus.Registerer) (*metrics, error) {
	var errs []error
	register := func(c prometheus.Collector) { errs = append(errs, reg.Register(c)) }
	vec := func(name, help string) *prometheus.CounterVec {
		c := prometheus.NewCounterVec(prometheus.CounterOpts{Namespace: "barrage", Subsystem: "core", Name: name, Help: help}, []string{"reason"})
		register(c)
		return c
	}
	counter := func(name, help string) prometheus.Counter {
		c := prometheus.NewCounter(prometheus.CounterOpts{Namespace: "barrage", Subsystem: "core", Name: name, Help: help})
		register(c)
		return c
	}
	gauge := func(name, help string) prometheus.Gauge {
		g := prometheus.NewGauge(prometheus.GaugeOpts{Namespace: "barrage", Subsystem: "core", Name: name, Help: help})
		register(g)
		return g
	}
	m := &metrics{
		refused:       vec("connections_refused_total", "Connections that were refused."),
		denied:        vec("calls_denied_total", "Calls that the caller's role may not make."),
		declined:      vec("requests_refused_total", "Requests of edges, operators and other nodes that were answered with a protocol error."),
		resets:        vec("lane_resets_total", "Lane resets: the edge sends its unanswered commands again."),
		gaps:          vec("feed_gaps_total", "Gaps reported to feeds."),
		pressure:      counter("lane_waits_total", "Times that a stream was not read because too many commands were unanswered."),
		relayBreaks:   counter("relay_breaks_total", "Streams to other nodes that broke."),
		fed:           counter("fed_messages_total", "Messages sent to feeds."),
		fedFromStore:  counter("fed_from_store_total", "Messages sent to feeds from the store because the tail no longer had them."),
		reactCommands: counter("reaction_commands_total", "Sums of reactions in the shards' logs, repeated ones included. Every node counts them."),
		events:        counter("events_total", "Events of rooms that were sent to federation processes for webhooks, repeated ones included."),
		eventsLost:    vec("events_lost_total", "References to events that were deleted before all webhooks had received them. Every node counts them."),
		edges:         gauge("edges", "Edges attached to this node."),
		feeds:         gauge("feeds", "Feeds open on this node."),
		subscriptions: gauge("subscriptions", "Rooms that the feeds of this node subscribe to."),
		clockAhead:    gauge("clock_ahead_seconds", "How far this node's time of day is ahead of the median of all core nodes."),
		level:         gauge("level", "Level that the shards use, or will use within minutes. Versions that understand only a lower one can then no longer be started."),
		understood:    gauge("level_understood", "Highest level that this version understands."),
	}
	// An alert on an increase misses the first event of a series that does not start at 0.
	for _, reason := range []string{"accept", "too_many", "handshake", "identity", "role", "protocol", reasonOther, reasonUnnamed} {
		m.refused.WithLabelValues(reason)
	}
	for _, reason := range []string{"identity", "role"} {
		m.denied.WithLabelValues(reason)
	}
	for _, reason := range []string{"age", "bytes"} {
		m.eventsLost.WithLabelValues(reason)
	}
	for _, code := range protocol.Codes() {
		if code < protocol.CloseDraining { // the rest close the connections of clients
			m.declined.WithLabelValues(code.Name())
		}
	}
	for _, code := range []protocol.Code{
		protocol.NoLeader, protocol.NotLeader, protocol.Fenced, protocol.LaneUnknown, protocol.BadCommand,
		protocol.DiskFull, protocol.Overloaded, protocol.Unavailable,
	} {
		m.resets.WithLabelValues(code.Name())
		m.declined.WithLabelValues(code.Name())
	}
	for _, reason := range []string{"epoch", "trimmed"} {
		m.gaps.WithLabelValues(reason)
	}
	return m, errors.Join(errs...)
}
