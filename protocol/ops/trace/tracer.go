// Package trace traces single messages: it chooses them, records their spans in edges and
// core nodes, and sends the spans to an OpenTelemetry collector and to core nodes, where
// operators can read them. Only this package uses OpenTelemetry. A message that is not
// chosen costs one random number, and sending spans never delays messages.
package trace

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// Options configure a Tracer.
type Options struct {
	Config
	Service  string // kind of process, such as barrage-core
	Instance string // its name
	Region   string
	Version  string
	// Keep sends spans to the core node that stores them for operators.
	Keep func(context.Context, *rpc.Spans) error
	// Getenv returns the OTEL_ variables; nil means os.Getenv.
	Getenv func(string) string
}

// Limits for spans that are sent to core nodes. They are sent soon, so that an operator
// who has just seen a slow message can already look it up.
const (
	keepQueue = 2048
	keepBatch = 256
	keepEvery = 200 * time.Millisecond
	keepWait  = 5 * time.Second
)

// A Tracer chooses messages and sends their spans. All methods may be called by any
// goroutine, and on nil, which traces nothing.
type Tracer struct {
	sampler sampler
	outlets []*outlet
}

// Start returns a Tracer that runs until Close. It returns nil if OTEL_SDK_DISABLED is
// set to true.
func Start(o Options, log *slog.Logger, reg prometheus.Registerer) (*Tracer, error) {
	if o.Getenv == nil {
		o.Getenv = os.Getenv
	}
	env := readEnvironment(o.Getenv)
	if env.disabled {
		return nil, nil
	}
	for _, problem := range env.problems {
		log.Warn("invalid OpenTelemetry variable", "problem", problem)
	}

	met, err := newMetrics(reg)
	if err != nil {
		return nil, fmt.Errorf("register trace metrics: %w", err)
	}

	t := &Tracer{sampler: newSampler(o.Config)}
	process := resource(o, env)
	if o.Keep != nil {
		t.add(&outlet{
			destination:    "core",
			batchSize:      keepBatch,
			batchInterval:  keepEvery,
			batchTimeout:   keepWait,
			attemptTimeout: keepWait,
			log:            log,
			send:           func(ctx context.Context, spans []*Span) error { return o.Keep(ctx, process.encodeForCore(spans)) },
		}, keepQueue, met)
	}

	if env.endpoint != "" {
		env.agent = "barrage/" + o.Version
		collector, err := newExporter(env)
		if err != nil { // a missing file must not stop the whole process
			log.Error("could not set up the export of traces", "endpoint", collector.logURL, "error", err)
			return t, nil
		}
		t.add(&outlet{
			destination:    "collector",
			batchSize:      env.batch,
			batchInterval:  env.every,
			batchTimeout:   env.batchTimeout,
			attemptTimeout: env.timeout,
			log:            log.With("endpoint", collector.logURL),
			send: func(ctx context.Context, spans []*Span) error {
				return collector.send(ctx, process.encodeForCollector(spans, o.Names))
			},
			close: collector.close,
		}, env.queue, met)
		log.Info("exporting traces", "endpoint", collector.logURL)
	}
	return t, nil
}

func (t *Tracer) add(o *outlet, queue int, met *metrics) {
	o.open(queue, met)
	t.outlets = append(t.outlets, o)
}

// Close sends the queued spans for a short time, then stops the Tracer's goroutines and
// waits for them. Spans recorded later are lost.
func (t *Tracer) Close() {
	if t == nil {
		return
	}
	for _, o := range t.outlets {
		o.cancel()
	}
	for _, o := range t.outlets {
		<-o.done
	}
}

// Choose reports whether to trace a message that its sender does not trace.
func (t *Tracer) Choose(now time.Time) bool { return t != nil && t.sampler.choose(now) }

// Follow reports whether to trace a message that its sender traces.
func (t *Tracer) Follow(parent Context, now time.Time) bool {
	return t != nil && parent.Sampled && t.sampler.take(requested, now)
}

// Slow reports whether to trace a message afterwards, because it took long.
func (t *Tracer) Slow(took time.Duration, now time.Time) bool {
	return t != nil && took >= SlowAfter && t.sampler.take(slow, now)
}

// Record queues a span that has ended. It never blocks.
func (t *Tracer) Record(s *Span) {
	if t == nil || s == nil {
		return
	}
	if s.Seq != 0 {
		s.Set(AttrSeq, fmt.Sprint(s.Seq))
	}
	for _, o := range t.outlets {
		o.put(s)
	}
}
