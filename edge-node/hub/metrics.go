package hub

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/barrage-im/barrage/protocol"
)

type metrics struct {
	deliveries prometheus.Counter
	omitted    prometheus.Counter
	writes     prometheus.Counter
	bytes      prometheus.Counter
	flushes    prometheus.Counter
	window     prometheus.Histogram
	age        prometheus.Histogram
	lagged     prometheus.Counter
	feedGaps   prometheus.Counter
	reads      prometheus.Counter
	gaps       *prometheus.CounterVec
	dropped    *prometheus.CounterVec
	joins      *prometheus.CounterVec
	sanctions  *prometheus.CounterVec
}

// Deliveries returns the counter of the messages that were sent to members.
func (h *Hub) Deliveries() prometheus.Counter { return h.met.deliveries }

func newMetrics(reg prometheus.Registerer, h *Hub) (*metrics, error) {
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Name: "barrage_edge_" + name, Help: help})
	}
	vec := func(name, help, label string) *prometheus.CounterVec {
		return prometheus.NewCounterVec(prometheus.CounterOpts{Name: "barrage_edge_" + name, Help: help}, []string{label})
	}

	m := &metrics{
		deliveries: counter("deliveries_total", "Messages sent to members."),
		omitted:    counter("omitted_total", "Messages that were left out of samples, counted for each member."),
		writes:     counter("writes_total", "Writes to connections on behalf of rooms."),
		bytes:      counter("sent_bytes_total", "Bytes written to connections on behalf of rooms."),
		flushes:    counter("flushes_total", "Flushes of rooms."),
		window: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "barrage_edge_flush_window_seconds", Help: "How long flushes were delayed to batch messages.", Buckets: []float64{.005, .01, .02, .03, .04, .05, .1, .15, .2},
		}),
		age: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "barrage_edge_delivery_age_seconds", Help: "How long messages were on this edge before they were written to members that keep up.",
			Buckets: []float64{.005, .025, .1, .25, .5, 1, 2, 5, 10, 30},
		}),
		lagged:    counter("members_lagged_total", "Members whose connection was busy during a flush; they get the missed messages later."),
		feedGaps:  counter("feed_gaps_total", "Gaps in the feeds from core."),
		reads:     counter("history_reads_total", "Reads of history that members share: to catch up, for recent messages, and for their requests for pages."),
		gaps:      vec("gaps_total", "Gaps that were sent to clients, by reason.", "reason"),
		dropped:   vec("dropped_total", "Blocks, pages and pushes that were not used, by reason.", "reason"),
		joins:     vec("joins_total", "Joins, by how they were answered: head, tail, history, ahead, epoch, failed.", "result"),
		sanctions: vec("sanctions_total", "Members that were notified of a sanction or its end, by action.", "action"),
	}

	// Prometheus does not count the first value of a series as an increase.
	for _, action := range []string{protocol.Mute, protocol.Unmute, protocol.Ban, protocol.Unban} {
		m.sanctions.WithLabelValues(action)
	}
	for _, reason := range []string{"trimmed", "slow", "epoch"} {
		m.gaps.WithLabelValues(reason)
	}
	for _, reason := range []string{"crc", "damaged", "hole", "corrupt", "history_retry", "push_busy", "recent", "sanctions"} {
		m.dropped.WithLabelValues(reason)
	}
	for _, result := range []string{"head", "tail", "history", "ahead", "epoch", "failed"} {
		m.joins.WithLabelValues(result)
	}

	if reg == nil {
		return m, nil
	}

	all := []prometheus.Collector{
		m.deliveries, m.omitted, m.writes, m.bytes, m.flushes, m.window, m.age, m.lagged, m.feedGaps, m.reads, m.gaps, m.dropped, m.joins, m.sanctions,
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "barrage_edge_tail_bytes", Help: "Bytes of all room tails, and of the caches for catching up."}, func() float64 { return float64(h.cachedBytes.Load()) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "barrage_edge_rooms", Help: "Rooms with a tail on this edge."}, func() float64 {
			h.mu.Lock()
			defer h.mu.Unlock()
			return float64(len(h.rooms))
		}),
	}
	for _, c := range all {
		if err := reg.Register(c); err != nil {
			return nil, err
		}
	}
	return m, nil
}
