package trace

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
	common "go.opentelemetry.io/proto/otlp/common/v1"
	otlp "go.opentelemetry.io/proto/otlp/trace/v1"
)

// A Span is one step in the processing of a message by one process. Its methods may be
// called on nil, which is the span of a message that is not traced. Only the goroutine
// that currently handles the message may use it.
type Span struct {
	Context
	// Room and Seq identify the message, as far as they are known. They are for operators
	// of the cluster; exported spans contain the room only if Config.Names is set.
	Room string
	Seq  uint64

	out *otlp.Span
}

// Kind is the role of a span in the exchange of a message.
type Kind = otlp.Span_SpanKind

// The kinds used here.
const (
	Producer = otlp.Span_SPAN_KIND_PRODUCER
	Consumer = otlp.Span_SPAN_KIND_CONSUMER
	Internal = otlp.Span_SPAN_KIND_INTERNAL
)

// Begin makes a span that began at start. It is a child of parent or, if parent is not
// valid, the first span of a new trace. Call Tracer.Record when it has ended.
func Begin(parent Context, name string, kind Kind, start time.Time) *Span {
	s := &Span{Context: begin(parent)}
	s.out = &otlp.Span{TraceId: s.Trace[:], SpanId: s.Context.Span[:], Name: name, Kind: kind, StartTimeUnixNano: nano(start), Flags: sampledFlag}
	if parent.Valid() {
		s.out.ParentSpanId = parent.Span[:]
	}
	return s
}

func nano(t time.Time) uint64 { return uint64(t.UnixNano()) }

// Set adds an attribute.
func (s *Span) Set(name string, value any) {
	if s != nil {
		s.out.Attributes = append(s.out.Attributes, attribute(name, value))
	}
}

// Event adds an event to the span.
func (s *Span) Event(name string, at time.Time) {
	if s != nil && len(s.out.Events) < maxEvents {
		s.out.Events = append(s.out.Events, &otlp.Span_Event{Name: name, TimeUnixNano: nano(at)})
	}
}

// maxEvents bounds the events of a span, because a message may be retried many times.
const maxEvents = 32

// Fail marks the span as failed.
func (s *Span) Fail(why string) {
	if s != nil {
		s.out.Status = &otlp.Status{Code: otlp.Status_STATUS_CODE_ERROR, Message: why}
	}
}

// End sets the time at which the span ended.
func (s *Span) End(at time.Time) {
	if s != nil {
		s.out.EndTimeUnixNano = max(nano(at), s.out.GetStartTimeUnixNano())
	}
}

func attribute(name string, value any) *common.KeyValue {
	v := &common.AnyValue{}
	switch x := value.(type) {
	case string:
		v.Value = &common.AnyValue_StringValue{StringValue: x}
	case bool:
		v.Value = &common.AnyValue_BoolValue{BoolValue: x}
	case int:
		v.Value = &common.AnyValue_IntValue{IntValue: int64(x)}
	case int64:
		v.Value = &common.AnyValue_IntValue{IntValue: x}
	case uint64:
		v.Value = &common.AnyValue_IntValue{IntValue: int64(x)}
	default:
		panic("trace: an attribute is a string, a bool or a whole number")
	}
	return &common.KeyValue{Key: name, Value: v}
}

// Observe records a latency in a histogram, with the trace's id as exemplar if there is
// one. So an operator can find a slow message from a slow bucket.
func Observe(h prometheus.Observer, seconds float64, trace string) {
	if e, ok := h.(prometheus.ExemplarObserver); ok && trace != "" {
		e.ObserveWithExemplar(seconds, prometheus.Labels{"trace_id": trace})
		return
	}
	h.Observe(seconds)
}
