package activity

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

var (
	usersDesc  = prometheus.NewDesc("barrage_edge_users", "Connected users, without canaries.", nil, nil)
	failedDesc = prometheus.NewDesc("barrage_edge_service_failed_total", "Users' sampled messages that failed in the service.", nil, nil)
	acksDesc   = prometheus.NewDesc("barrage_edge_service_ack_seconds", "Time until users' sampled messages were acknowledged.", nil, nil)
)

// totals exports a Meter's counts since the edge's start. Unlike the edge's other counters, they leave out canaries.
type totals struct{ meter *Meter }

func (totals) Describe(out chan<- *prometheus.Desc) {
	out <- usersDesc
	out <- failedDesc
	out <- acksDesc
}

func (t totals) Collect(out chan<- prometheus.Metric) {
	counts := t.meter.counts()
	within, accepted := counts.Acks.Cumulative()
	ackTime := time.Duration(t.meter.ackTime.Load())

	out <- prometheus.MustNewConstMetric(usersDesc, prometheus.GaugeValue, float64(t.meter.Users()))
	out <- prometheus.MustNewConstMetric(failedDesc, prometheus.CounterValue, float64(counts.Failed))
	out <- prometheus.MustNewConstHistogram(acksDesc, accepted, ackTime.Seconds(), within)
}
