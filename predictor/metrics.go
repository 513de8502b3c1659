package predictor

import (
	"math"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barrage-im/barrage/predictor/demand"
)

// Kinds of errors, in addition to those of package demand.
const (
	errorState    = "state"         // the stored history cannot be read or written
	errorEvents   = "events"        // the schedule cannot be read
	errorFleet    = "fleet"         // the number of ready or overloaded pods cannot be read
	errorScale    = "scale"         // edges cannot be added
	errorCPU      = "cpu"           // the CPU time of the edges cannot be read
	errorDeletion = "deletion_cost" // an edge, or its pod, cannot be read, or the pod cannot be updated
)

// horizonRanges are the ranges of horizons that have their own expert weights.
var horizonRanges = []string{"1-3", "4-8", "9-15", "16-"}

type metrics struct {
	load        prometheus.Gauge
	point       *prometheus.GaugeVec
	quantile    *prometheus.GaugeVec
	maximum     *prometheus.GaugeVec
	weight      *prometheus.GaugeVec
	expertError *prometheus.GaugeVec
	mae         *prometheus.GaugeVec
	pinball     *prometheus.GaugeVec
	coverage    *prometheus.GaugeVec
	finished    prometheus.Counter
	samples     prometheus.Counter
	missing     prometheus.Counter
	errors      *prometheus.CounterVec
	fits        prometheus.Counter
	fitTime     prometheus.Gauge
	changes     prometheus.Gauge
	scheduled   prometheus.Gauge
	history     prometheus.Gauge
	perPod      prometheus.Gauge
	serving     prometheus.Gauge
	planned     prometheus.Gauge
	scaleUps    prometheus.Counter
	costs       prometheus.Counter
}

func newMetrics(reg prometheus.Registerer, s *service, leads func() bool) (*metrics, error) {
	opts := func(name, help string) prometheus.GaugeOpts {
		return prometheus.GaugeOpts{Name: "barrage_predictor_" + name, Help: help, ConstLabels: prometheus.Labels{"region": s.cfg.Region}}
	}
	gauge := func(name, help string) prometheus.Gauge { return prometheus.NewGauge(opts(name, help)) }
	vec := func(name, help string, labels ...string) *prometheus.GaugeVec {
		return prometheus.NewGaugeVec(opts(name, help), labels)
	}
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts(opts(name, help)))
	}
	live := func(name, help string, value func() float64) prometheus.Collector {
		return prometheus.NewGaugeFunc(opts(name, help), value)
	}

	m := &metrics{
		load:        gauge("load", "The last demand that was read."),
		point:       vec("forecast_load", "Median of the demand at this distance.", "ahead"),
		quantile:    vec("forecast_quantile_load", "Quantile of the demand at this distance.", "ahead", "quantile"),
		maximum:     vec("lead_maximum_load", "Quantile of the maximum of the demand over the lead.", "quantile"),
		weight:      vec("expert_weight_ratio", "Share of an expert in the forecast, by steps ahead.", "expert", "steps"),
		expertError: vec("expert_error_load", "Mean absolute error of emd-arima's own forecasts, over about 200 steps.", "expert", "steps"),
		mae:         vec("forecast_error_load", "Mean absolute error of the median, over about a day.", "ahead"),
		pinball:     vec("forecast_pinball_load", "Mean pinball loss of the quantiles, over about a day.", "ahead"),
		coverage:    vec("forecast_coverage_ratio", "Share of samples inside an interval, over about a day.", "ahead", "interval"),
		finished:    counter("finished_forecasts_total", "Forecasts whose first step is over."),
		samples:     counter("samples_total", "Steps whose demand was read."),
		missing:     counter("missing_samples_total", "Steps whose demand was not read."),
		errors:      prometheus.NewCounterVec(prometheus.CounterOpts(opts("errors_total", "Failed reads and writes, by kind.")), []string{"kind"}),
		fits:        counter("fits_total", "How often the whole history was learnt."),
		fitTime:     gauge("fit_seconds", "How long the last history took to learn."),
		changes:     gauge("regime_changes", "Lasting changes of the load since the history was learnt."),
		scheduled:   gauge("scheduled_load", "Scheduled load at the current time."),
		history:     gauge("history_samples", "Samples in the history."),
		perPod:      gauge("pod_load", "Load that one pod can carry, as configured or learnt; 0: not used."),
		serving:     gauge("serving_edges", "Edges that serve, as the scaling policy sees them; 0: none, or not known."),
		planned:     gauge("planned_edges", "Edges that the published load needs, up to the maximum of scale.hpa; 0: the predictor adds none."),
		scaleUps:    counter("scale_ups_total", "How often this predictor has added edges."),
		costs:       counter("deletion_costs_total", "Updates of the deletion cost of edges' pods."),
	}

	for _, kind := range demand.Kinds {
		m.errors.WithLabelValues(string(kind))
	}
	for _, kind := range []string{errorState, errorEvents, errorFleet, errorScale, errorCPU, errorDeletion} {
		m.errors.WithLabelValues(kind)
	}
	m.perPod.Set(s.cfg.Plan.PerPod)

	for _, c := range []prometheus.Collector{
		m.load, m.point, m.quantile, m.maximum, m.weight, m.expertError, m.mae, m.pinball, m.coverage, m.finished, m.samples, m.missing,
		m.errors, m.fits, m.fitTime, m.changes, m.scheduled, m.history, m.perPod, m.serving, m.costs, m.planned, m.scaleUps,
		live("connection_weight_ratio", "Load of one announced connection; above 1, CPU time runs out first.", s.cost.weight),
		live("published_load", "Load that autoscalers get; 0 has no influence on them.", s.published),
		live("wanted_load", "Load that autoscalers would get in mode publish, reduced by the age of the forecast.", func() float64 { return s.wantedLoad().load }),
		live("announced_load", "Floor that announced events put under the wanted load, from one lead before their start.", func() float64 { return s.wantedLoad().announced }),
		live("cut_load", "Load that is not published because it is above plan.max.", func() float64 { return s.wantedLoad().capped }),
		live("fresh_ratio", "Share of the forecast that still counts at its age, from 1 to 0.", func() float64 { return s.wantedLoad().fresh }),
		live("events_age_seconds", "Time since events_url was last read, or since the file of events became unreadable; +Inf: one of them was not read since the start.", s.eventsAge),
		live("leader", "1: this predictor leads, or there is no election.", func() float64 {
			if leads() {
				return 1
			}
			return 0
		}),
		live("sample_age_seconds", "Age of the newest sample; +Inf: there is none.", s.age),
	} {
		if err := reg.Register(c); err != nil {
			return nil, err
		}
	}
	return m, nil
}

// show updates the metrics of the forecast.
func (m *metrics) show(e *engine) {
	m.changes.Set(float64(e.model.Stats().Changes))
	for _, w := range e.model.Weights() {
		for b, share := range w.Share {
			if b < len(horizonRanges) {
				m.weight.WithLabelValues(w.Expert, horizonRanges[b]).Set(share)
			}
		}
		for b, meanError := range w.Error {
			if b < len(horizonRanges) && !math.IsNaN(meanError) {
				m.expertError.WithLabelValues(w.Expert, horizonRanges[b]).Set(meanError)
			}
		}
	}

	if !e.hasForecast {
		return
	}
	for i, level := range e.levels {
		m.maximum.WithLabelValues(number(level)).Set(e.forecast.Maximum[e.cfg.lead()-1][i])
	}

	for h := range e.forecast.Point {
		ahead := (time.Duration(h+1) * e.cfg.Step).String()
		m.point.WithLabelValues(ahead).Set(e.forecast.Point[h])
		for i, level := range e.levels {
			m.quantile.WithLabelValues(ahead, number(level)).Set(e.forecast.Quantiles[h][i])
		}

		stats := e.accuracy.ahead[h]
		if stats.count == 0 {
			continue
		}
		m.mae.WithLabelValues(ahead).Set(stats.mae)
		m.pinball.WithLabelValues(ahead).Set(stats.pinball)
		for i, iv := range intervals {
			m.coverage.WithLabelValues(ahead, iv.name).Set(stats.coverage[i])
		}
	}

	m.finished.Add(float64(e.accuracy.newlyEvaluated))
	e.accuracy.newlyEvaluated = 0
}

func number(v float64) string { return strconv.FormatFloat(v, 'g', -1, 64) }
