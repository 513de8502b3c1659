package admission

import (
	"errors"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barrage-im/barrage/edge-node/backend"
)

type metrics struct {
	all       *prometheus.CounterVec
	responses map[bool]prometheus.Counter
	failures  *prometheus.CounterVec
	seconds   prometheus.Histogram
	open      prometheus.GaugeFunc
}

func newMetrics(calls *backend.Calls) metrics {
	all := prometheus.NewCounterVec(prometheus.CounterOpts{Name: "barrage_admission_answers_total", Help: "Decisions of the admission check: allow or refuse."}, []string{"answer"})
	return metrics{
		all:       all,
		responses: map[bool]prometheus.Counter{true: all.WithLabelValues("allow"), false: all.WithLabelValues("refuse")},
		failures:  prometheus.NewCounterVec(prometheus.CounterOpts{Name: "barrage_admission_failures_total", Help: "Admission checks that got no valid response, by reason."}, []string{"reason"}),
		seconds: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "barrage_admission_seconds", Help: "Time until the admission check answered.", Buckets: prometheus.ExponentialBuckets(1e-3, 3, 9), // to 6.6 s
		}),
		open: calls.OpenGauge(prometheus.GaugeOpts{Name: "barrage_admission_open", Help: "1 while requests to the admission check are paused because it does not respond."}),
	}
}

func (m *metrics) register(reg prometheus.Registerer) error {
	for _, reason := range backend.Reasons() {
		m.failures.WithLabelValues(reason)
	}
	return errors.Join(reg.Register(m.all), reg.Register(m.failures), reg.Register(m.seconds), reg.Register(m.open))
}
