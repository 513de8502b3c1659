package webhook

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barrage-im/barrage/protocol/rpc"
)

type metrics struct {
	deliveries *prometheus.CounterVec
	events     *prometheus.CounterVec
	skipped    *prometheus.CounterVec
	seconds    *prometheus.HistogramVec
	waiting    *prometheus.GaugeVec
	behind     *prometheus.GaugeVec
}

func newMetrics(registry prometheus.Registerer) *metrics {
	m := &metrics{
		deliveries: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "barrage_webhook_deliveries_total", Help: "Requests to webhooks, by result: ok, refused, gone, timeout, unreachable or forbidden.",
		}, []string{"webhook", "result"}),
		events: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "barrage_webhook_events_total", Help: "Events that were delivered.",
		}, []string{"webhook"}),
		skipped: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "barrage_webhook_skipped_events_total", Help: "Events that were replaced by events.lost, by reason: too_large or refused.",
		}, []string{"webhook", "reason"}),
		seconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "barrage_webhook_delivery_seconds", Help: "Duration of the requests to webhooks.",
			Buckets: prometheus.ExponentialBuckets(0.005, 2, 13),
		}, []string{"webhook"}),
		waiting: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "barrage_webhook_waiting_events", Help: "Events that this process has read from core and not delivered. Core may have more.",
		}, []string{"webhook"}),
		behind: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "barrage_webhook_behind_seconds", Help: "Age of the oldest event that this process has read from core and not delivered.",
		}, []string{"webhook"}),
	}
	registry.MustRegister(m.deliveries, m.events, m.skipped, m.seconds, m.waiting, m.behind)
	return m
}

// add makes the series of a webhook, so that its first failure is visible as a change.
func (m *metrics) add(webhook string) {
	for _, result := range results {
		m.deliveries.WithLabelValues(webhook, result)
	}
	m.events.WithLabelValues(webhook)
	m.skipped.WithLabelValues(webhook, rpc.LostTooLarge)
	m.skipped.WithLabelValues(webhook, rpc.LostRefused)
	m.seconds.WithLabelValues(webhook)
	m.backlog(webhook, 0, time.Time{})
}

func (m *metrics) attempt(webhook string, out outcome, events int) {
	m.deliveries.WithLabelValues(webhook, out.result).Inc()
	m.seconds.WithLabelValues(webhook).Observe(out.took.Seconds())
	if out.err == nil {
		m.events.WithLabelValues(webhook).Add(float64(events))
	}
}

func (m *metrics) backlog(webhook string, events int64, oldest time.Time) {
	behind := 0.0
	if events > 0 {
		behind = max(0, time.Since(oldest).Seconds())
	}
	m.waiting.WithLabelValues(webhook).Set(float64(events))
	m.behind.WithLabelValues(webhook).Set(behind)
}

func (m *metrics) remove(webhook string) {
	of := prometheus.Labels{"webhook": webhook}
	m.deliveries.DeletePartialMatch(of)
	m.events.DeletePartialMatch(of)
	m.skipped.DeletePartialMatch(of)
	m.seconds.DeletePartialMatch(of)
	m.waiting.DeletePartialMatch(of)
	m.behind.DeletePartialMatch(of)
}
