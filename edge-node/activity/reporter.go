package activity

import (
	"context"
	"errors"
	"log/slog"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barrage-im/barrage/protocol/cluster/experience"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// ReporterOptions are the parts of the edge that a Reporter uses.
type ReporterOptions struct {
	Meter   *Meter
	Stalled func() bool // whether core does not serve the edge
	Drained func() bool // whether the edge sends all clients to other regions; nil: never
	Send    func(context.Context, *rpc.EdgeActivity) (*rpc.ActivityKept, error)

	Log      *slog.Logger
	Registry prometheus.Registerer
}

// A Reporter judges the service that the edge's users get. It gives the verdict to core, the metrics and the log.
type Reporter struct {
	opts ReporterOptions

	judge    experience.Judge
	symptoms []string // of the last verdict

	symptomGauges *prometheus.GaugeVec
	outcomeGauges *prometheus.GaugeVec
	p90Gauges     *prometheus.GaugeVec
}

// NewReporter registers the metrics of the verdicts.
func NewReporter(opts ReporterOptions) (*Reporter, error) {
	gauges := func(name, help, label string) *prometheus.GaugeVec {
		return prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: name, Help: help}, []string{label})
	}
	r := &Reporter{
		opts:          opts,
		symptomGauges: gauges("barrage_edge_symptom", "1 while the edge's users suffer in this way.", "symptom"),
		outcomeGauges: gauges("barrage_edge_service_outcomes", "Users' attempts to get in, and their sampled messages, in the last 15 s.", "outcome"),
		p90Gauges:     gauges("barrage_edge_service_p90_seconds", "The time within which nine in ten messages took a step, in the last 15 s.", "step"),
	}
	r.evaluate()

	registry := opts.Registry
	return r, errors.Join(
		registry.Register(r.symptomGauges), registry.Register(r.outcomeGauges), registry.Register(r.p90Gauges), registry.Register(totals{opts.Meter}),
	)
}

// Send adds the current verdict to a report, and sends that. Calls must not overlap.
func (r *Reporter) Send(ctx context.Context, report *rpc.EdgeActivity) error {
	report.Experience = r.evaluate()

	_, err := r.opts.Send(ctx, report)
	return err
}

func (r *Reporter) evaluate() *rpc.Experience {
	if r.opts.Drained != nil && r.opts.Drained() {
		r.opts.Meter.forgetDeparted()
	}

	sample := r.opts.Meter.endPeriod()
	sample.Stalled = r.opts.Stalled()

	verdict := r.judge.Observe(sample)
	r.opts.Meter.volume.report(verdict, sample.At)
	r.export(verdict)

	switch {
	case slices.Equal(verdict.Symptoms, r.symptoms):
	case len(verdict.Symptoms) == 0:
		r.opts.Log.Info("users are served well again")
	default:
		r.opts.Log.Warn("users are not served well; run barrage status", "symptoms", verdict.Symptoms,
			"entering", verdict.Entering.Refusal, "speaking", verdict.Speaking.Refusal)
	}
	r.symptoms = verdict.Symptoms
	return verdict
}

func (r *Reporter) export(verdict *rpc.Experience) {
	for _, symptom := range experience.Symptoms() {
		value := 0.0
		if slices.Contains(verdict.Symptoms, string(symptom)) {
			value = 1
		}
		r.symptomGauges.WithLabelValues(string(symptom)).Set(value)
	}

	r.outcomeGauges.WithLabelValues("entered").Set(float64(verdict.Entered))
	r.outcomeGauges.WithLabelValues("refused").Set(float64(verdict.Refused))
	r.outcomeGauges.WithLabelValues("shed").Set(float64(verdict.Shed))
	r.outcomeGauges.WithLabelValues("accepted").Set(float64(verdict.Accepted))
	r.outcomeGauges.WithLabelValues("failed").Set(float64(verdict.Failed))

	r.p90Gauges.WithLabelValues("acknowledgement").Set(float64(verdict.AckP90Ms) / 1000)
	r.p90Gauges.WithLabelValues("delivery").Set(float64(verdict.AgeP90Ms) / 1000)
}
