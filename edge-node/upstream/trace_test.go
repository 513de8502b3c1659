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
		if ordinal := p.GetTraces()[0].GetOrdinal(); !ok || c != span.Context || ordinal != 3 { // after the lease and the plain publish
			t.Errorf("the proposal has a trace for command %d, context %+v, %v", ordinal, c, ok)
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
	if len(events) != 2 || events[0] != "sent" || events[1] != "sent again" {
		t.Errorf("events %q", events)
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
