package upstream

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/ops/trace"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A proposal says which of its commands are traced, also when they are sent again. The
// span has an event for each time.
func TestTracedPublishRecordsSend(t *testing.T) {
	l := opened(t)
	mustPush(t, l, "a", "plain")
	span := trace.Begin(trace.Context{}, "publish", trace.Producer, t0)
	if err := l.push(&op{kind: opPublish, room: "a", data: []byte("traced"), publish: Publish{Room: "a", Owner: named("traced"), Trace: span}}); err != nil {
		t.Fatal(err)
	}
	report := func(now time.Time) {
		t.Helper()
		p, _ := l.take(now)
		if len(p.GetTraces()) != 1 {
			t.Fatalf("the proposal has the traces %v", p.GetTraces())
		}
		c, ok := trace.Read(p.GetTraces()[0].GetContext())
		ordinal := p.GetTraces()[0].GetOrdinal()
		if !ok {
			t.Errorf("got no valid trace context in the proposal, want %+v", span.Context)
		}
		if c != span.Context {
			t.Errorf("trace context: got %v, want %v", c, span.Context)
		}
		if ordinal != 3 { // after the lease and the plain publish
			t.Errorf("ordinal: got %v, want 3", ordinal)
		}
	}
	report(t0)
	l.stop(t0, t0)
	l.restart([]byte("lease"), t0)
	report(t0.Add(time.Second))
	span.End(t0.Add(time.Minute))
	var events []string
	for _, e := range trace.Story(kept(t, span))[0].Events {
		events = append(events, e.Name)
	}
	if len(events) != 2 {
		t.Fatalf("events: got %d, want 2: %+v", len(events), events)
	}
	if events[0] != "sent" {
		t.Errorf("events[0]: got %q, want %q", events[0], "sent")
	}
	if events[1] != "sent again" {
		t.Errorf("events[1]: got %q, want %q", events[1], "sent again")
	}
}

// kept returns a span in the form that core receives.
func kept(t *testing.T, span *trace.Span) (list []*rpc.Span) {
	t.Helper()
	tracer, err := trace.Start(trace.Options{Keep: keep(&list), Getenv: func(string) string { return "" }}, discard, nil)
	if err != nil {
		t.Fatal(err)
	}
	tracer.Record(span)
	tracer.Close()
	return list
}

var discard = slog.New(slog.DiscardHandler)

func keep(to *[]*rpc.Span) func(context.Context, *rpc.Spans) error {
	return func(_ context.Context, spans *rpc.Spans) error {
		*to = append(*to, spans.GetSpans()...)
		return nil
	}
}
