package replica

import (
	"strconv"

	"github.com/prometheus/client_golang/prometheus"
)

// metrics of a node. Shards are few and numbered, so they may be a label.
type metrics struct {
	reported map[uint32]bool // owned by ReportLeaders

	entries, batches, bytes, skipped, notified *prometheus.CounterVec
	commit, apply, fsync                       *prometheus.HistogramVec
	leader, known, unreachable, pending        *prometheus.GaugeVec
	refused                                    *prometheus.CounterVec // by reason
	snapshotBytes                              *prometheus.CounterVec // by direction
	conns                                      *prometheus.CounterVec // refused, by reason
	diskFree, diskTotal                        prometheus.Gauge
	lag, problem, rooms                        *prometheus.GaugeVec
	nodeSlow                                   *prometheus.GaugeVec // by node
	overruns                                   *prometheus.CounterVec
}

type shardMetrics struct {
	entries, batches, bytes, skipped, notified prometheus.Counter
	commit, apply, fsync                       prometheus.Observer
	leader, known, unreachable, pending        prometheus.Gauge
	refused, snapshotBytes                     *prometheus.CounterVec
	lag, rooms                                 prometheus.Gauge
	problem                                    *prometheus.GaugeVec // by reason
	overruns                                   prometheus.Counter
}

func newMetrics(reg prometheus.Registerer) (*metrics, error) {
	opts := func(name, help string) prometheus.Opts {
		return prometheus.Opts{Namespace: "barrage", Subsystem: "replica", Name: name, Help: help}
	}
	count := func(name, help string, labels ...string) *prometheus.CounterVec {
		return prometheus.NewCounterVec(prometheus.CounterOpts(opts(name, help)), labels)
	}
	gauge := func(name, help string, labels ...string) *prometheus.GaugeVec {
		return prometheus.NewGaugeVec(prometheus.GaugeOpts(opts(name, help)), labels)
	}
	seconds := func(name, help string) *prometheus.HistogramVec {
		return prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Namespace: "barrage", Subsystem: "replica", Name: name, Help: help,
			Buckets: prometheus.ExponentialBuckets(0.0001, 2, 16), // 0.1 ms to 3.3 s
		}, []string{"shard"})
	}

	m := &metrics{
		entries:       count("entries_total", "Log entries proposed by this node.", "shard"),
		batches:       count("sections_total", "Batches of commands proposed by this node.", "shard"),
		bytes:         count("entry_bytes_total", "Bytes of log entries proposed by this node.", "shard"),
		skipped:       count("skipped_entries_total", "Replayed entries that the state already contained.", "shard"),
		notified:      count("told_total", "Messages that only notified a follower of a commit.", "shard"),
		commit:        seconds("commit_seconds", "Time from proposing an entry until it is applied."),
		apply:         seconds("apply_seconds", "Time to apply and store one batch of entries."),
		fsync:         seconds("log_write_seconds", "Time to write entries to the log, including fsync."),
		leader:        gauge("leader", "1 if this node leads the shard.", "shard"),
		known:         gauge("leader_known", "1 while this node knows a leader of the shard, or is the leader.", "shard"),
		unreachable:   gauge("unreachable_peers", "Replicas that do not respond to this node, while it leads the shard.", "shard"),
		pending:       gauge("pending_bytes", "Bytes that are queued to be proposed.", "shard"),
		refused:       count("refused_total", "Batches of commands that were not proposed or whose outcome is unknown, by reason.", "reason"),
		snapshotBytes: count("snapshot_bytes_total", "Bytes of snapshots sent to and received from other nodes.", "direction"),
		conns:         count("refused_connections_total", "Raft connections that were refused, by reason.", "reason"),
		lag:           gauge("lag_seconds", "For how long this replica has lacked an entry that its leader has applied.", "shard"),
		rooms:         gauge("rooms", "Rooms of the shard; 0 for control.", "shard"),
		problem:       gauge("problem", "1 while this replica has a problem, by reason.", "shard", "reason"),
		nodeSlow:      gauge("node_slow", "1 while this node finds another voter slow.", "node"),
		overruns:      count("log_overruns_total", "Truncations of the log that removed entries which a follower needed.", "shard"),
		diskFree:      prometheus.NewGauge(prometheus.GaugeOpts(opts("disk_free_bytes", "Free bytes in the data directory's file system."))),
		diskTotal:     prometheus.NewGauge(prometheus.GaugeOpts(opts("disk_total_bytes", "Size of the data directory's file system, in bytes."))),
	}

	// Start each series at 0. If it appeared only with its first increase, a query would not see that increase.
	for vec, values := range map[*prometheus.CounterVec][]string{
		m.refused:       {"not_leader", "unknown", "overloaded", "too_large", "disk_full", "closed"},
		m.snapshotBytes: {"sent", "received"},
		m.conns:         {"no_header", "unknown_shard", "other_node", "too_many", "request_too_large", "stalled"},
	} {
		for _, v := range values {
			vec.WithLabelValues(v)
		}
	}

	if reg == nil {
		return m, nil
	}
	for _, c := range []prometheus.Collector{
		m.entries, m.batches, m.bytes, m.skipped, m.notified, m.commit, m.apply, m.fsync, m.leader, m.known, m.unreachable, m.pending,
		m.refused, m.snapshotBytes, m.conns, m.diskFree, m.diskTotal, m.lag, m.problem, m.rooms, m.overruns, m.nodeSlow,
	} {
		if err := reg.Register(c); err != nil {
			return nil, err
		}
	}
	return m, nil
}

func (m *metrics) shard(id uint32) *shardMetrics {
	label := strconv.FormatUint(uint64(id), 10)
	return &shardMetrics{
		entries:       m.entries.WithLabelValues(label),
		batches:       m.batches.WithLabelValues(label),
		bytes:         m.bytes.WithLabelValues(label),
		skipped:       m.skipped.WithLabelValues(label),
		notified:      m.notified.WithLabelValues(label),
		commit:        m.commit.WithLabelValues(label),
		apply:         m.apply.WithLabelValues(label),
		fsync:         m.fsync.WithLabelValues(label),
		leader:        m.leader.WithLabelValues(label),
		known:         m.known.WithLabelValues(label),
		unreachable:   m.unreachable.WithLabelValues(label),
		pending:       m.pending.WithLabelValues(label),
		refused:       m.refused,
		snapshotBytes: m.snapshotBytes,
		rooms:         m.rooms.WithLabelValues(label),
		lag:           m.lag.WithLabelValues(label),
		problem:       m.problem.MustCurryWith(prometheus.Labels{"shard": label}),
		overruns:      m.overruns.WithLabelValues(label),
	}
}

// remove deletes the gauges of a replica that was deleted, so that no alert sees their last values.
func (m *metrics) remove(id uint32) {
	for _, vec := range []*prometheus.GaugeVec{m.leader, m.known, m.unreachable, m.pending, m.lag, m.problem, m.rooms} {
		vec.DeletePartialMatch(prometheus.Labels{"shard": strconv.FormatUint(uint64(id), 10)})
	}
}

// ReportLeaders sets the metric leader_known for the shards that this node has no replica of. Otherwise a shard whose
// nodes are all down would have no series to alert on. Calls must not overlap.
func (n *Node) ReportLeaders(known map[uint32]bool) {
	for id := range n.metrics.reported {
		if _, exists := known[id]; !exists && n.Shard(id) == nil {
			n.metrics.known.DeleteLabelValues(strconv.Itoa(int(id)))
		}
	}

	for id, hasLeader := range known {
		value := 0.0
		if hasLeader {
			value = 1
		}
		if n.Shard(id) == nil {
			n.metrics.known.WithLabelValues(strconv.Itoa(int(id))).Set(value)
		}
	}
	n.metrics.reported = known
}
