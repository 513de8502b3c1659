package api

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/barrage-im/barrage/protocol"
)

type metrics struct {
	denied        *prometheus.CounterVec
	declined      *prometheus.CounterVec
	reactCommands prometheus.Counter
	lastBackup    *prometheus.GaugeVec
	backupMaxAge  *prometheus.GaugeVec
	sanctionsUsed prometheus.Gauge
}

func newMetrics(reg prometheus.Registerer) *metrics {
	with := promauto.With(reg)
	m := &metrics{
		denied: with.NewCounterVec(prometheus.CounterOpts{
			Name: "barrage_core_calls_denied_total",
			Help: "Calls that the caller's role may not make.",
		}, []string{"reason"}),
		declined: with.NewCounterVec(prometheus.CounterOpts{
			Name: "barrage_core_requests_refused_total",
			Help: "Requests of edges, operators and other nodes that were answered with a protocol error.",
		}, []string{"reason"}),
		reactCommands: with.NewCounter(prometheus.CounterOpts{
			Name: "barrage_core_reaction_commands_total",
			Help: "Sums of reactions in the shards' logs, repeated ones included. Every node counts them.",
		}),
		lastBackup: with.NewGaugeVec(prometheus.GaugeOpts{
			Name: "barrage_core_backup_last_timestamp_seconds",
			Help: "When the cluster's last good backup was stored; 0: never. A backup of everything also counts for the settings.",
		}, []string{"content"}),
		backupMaxAge: with.NewGaugeVec(prometheus.GaugeOpts{
			Name: "barrage_core_backup_max_age_seconds",
			Help: "How old the last good backup may be. It is missing unless it is configured.",
		}, []string{"content"}),
		sanctionsUsed: with.NewGauge(prometheus.GaugeOpts{
			Name: "barrage_core_pattern_sanctions_used_ratio",
			Help: "The used share of the fullest limit on the number of mutes and bans for patterns of rooms.",
		}),
	}

	// An alert on an increase misses the first event of a series that does not start at 0.
	for _, reason := range []string{"identity", "role"} {
		m.denied.WithLabelValues(reason)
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
		m.declined.WithLabelValues(code.Name())
	}
	return m
}
