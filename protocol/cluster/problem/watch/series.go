package watch

import (
	"slices"
	"time"

	dto "github.com/prometheus/client_model/go"
)

// A sample has the metrics at one moment.
type sample struct {
	at       time.Time
	families []*dto.MetricFamily
}

// A window has the recent samples, the oldest first. It is never empty.
type window []sample

// A series selects values of one metric from a window. Its methods add up all that is selected.
type series struct {
	window      window
	name        string
	label       string // empty: all are selected
	labelValues []string
}

// where selects the series whose label has one of the values.
func (s series) where(label string, values ...string) series {
	s.label, s.labelValues = label, values
	return s
}

func (s series) newest() sample { return s.window[len(s.window)-1] }

func (s series) metricsIn(from sample) (selected []*dto.Metric) {
	for _, f := range from.families {
		if f.GetName() != s.name {
			continue
		}
		for _, m := range f.GetMetric() {
			if s.label == "" || slices.Contains(s.labelValues, labelValue(m, s.label)) {
				selected = append(selected, m)
			}
		}
	}
	return selected
}

func labelValue(m *dto.Metric, name string) string {
	for _, l := range m.GetLabel() {
		if l.GetName() == name {
			return l.GetValue()
		}
	}
	return ""
}

// valueAt returns the value of a gauge or a counter, or the sum of a histogram.
func (s series) valueAt(from sample) (sum float64) {
	for _, m := range s.metricsIn(from) {
		// A metric has only one of these types. The getters of the other two return 0.
		sum += m.GetGauge().GetValue() + m.GetCounter().GetValue() + m.GetHistogram().GetSampleSum()
	}
	return sum
}

func (s series) value() float64 { return s.valueAt(s.newest()) }

func (s series) increase() float64 { return s.value() - s.valueAt(s.window[0]) }

func (s series) mean() (mean float64) {
	for _, from := range s.window {
		mean += s.valueAt(from) / float64(len(s.window))
	}
	return mean
}

func (s series) peak() (peak float64) {
	for _, from := range s.window {
		peak = max(peak, s.valueAt(from))
	}
	return peak
}
