package room_test

import (
	"context"
	"encoding/json"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/ops/trace"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator/operatortest"
)

// tracker is a core node that has the trace of message 42.
type tracker struct {
	rpc.UnimplementedOperatorServer
	kept *rpc.Spans
}

func (k *tracker) TraceMessage(_ context.Context, q *rpc.TraceRequest) (*rpc.Spans, error) {
	if q.GetRoom() != "lobby" || q.GetSeq() != 42 {
		return &rpc.Spans{Unreachable: []string{"c9"}}, nil
	}
	return k.kept, nil
}

// record stores the spans of one process in the tracker.
func (k *tracker) record(t *testing.T, node string, spans ...*trace.Span) {
	t.Helper()
	tracer, err := trace.Start(trace.Options{
		Instance: node, Region: "eu", Getenv: func(string) string { return "" },
		Keep: func(_ context.Context, s *rpc.Spans) error {
			k.kept.Spans = append(k.kept.Spans, s.GetSpans()...)
			return nil
		},
	}, slog.New(slog.DiscardHandler), nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range spans {
		tracer.Record(s)
	}
	tracer.Close()
}

func TestTraceShowsMessagePath(t *testing.T) {
	publish := trace.About(trace.Context{}, trace.SpanPublish, "live:*", noon)
	publish.Event(trace.EventSent, noon.Add(time.Millisecond))
	publish.End(noon.Add(90 * time.Millisecond))
	commit := trace.Begin(publish.Context, trace.SpanCommit, trace.Internal, noon.Add(2*time.Millisecond))
	commit.Set(trace.AttrTogether, 17)
	commit.Fail("leadership lost\x1b[2J")
	commit.End(noon.Add(50 * time.Millisecond))
	k := &tracker{kept: &rpc.Spans{Unreachable: []string{"c3"}}}
	k.record(t, "c1", commit)
	k.record(t, "e1", publish)
	server := operatortest.Serve(t, k)

	out, err := run(t, server, "trace", "lobby", "42")
	if err != nil {
		t.Fatal(err)
	}
	var lines []string
	for line := range strings.Lines(out) {
		lines = append(lines, strings.Join(strings.Fields(line), " "))
	}
	want := []string{
		"trace " + publish.ID() + ", " + human.Time(noon),
		"AT TOOK NODE REGION WHAT",
		"0.0ms 90.0ms e1 eu publish live:*, sent after 1.0ms",
		`2.0ms 48.0ms c1 eu commit, FAILED: leadership lost\x1b[2J, together 17`,
		"no answer from c3",
	}
	if got := strings.Join(lines, "\n"); got != strings.Join(want, "\n") {
		t.Errorf("it shows\n%s\nwant\n%s", got, strings.Join(want, "\n"))
	}

	out, err = run(t, server, "trace", "lobby", "42", "-o", "json")
	var shown struct {
		Spans       []trace.Part
		Unreachable []string
	}
	if err != nil || json.Unmarshal([]byte(out), &shown) != nil || len(shown.Spans) != 2 || shown.Spans[1].Parent != shown.Spans[0].Span || len(shown.Unreachable) != 1 {
		t.Errorf("as JSON: %v\n%s", err, out)
	}

	for _, c := range []struct{ seq, wantText string }{
		{"43", "there is no trace of message 43 of lobby; no answer from c9"}, {"x", "give the number"}, {"0", "give the number"},
	} {
		if _, err := run(t, server, "trace", "lobby", c.seq); err == nil || !strings.Contains(err.Error(), c.wantText) {
			t.Errorf("message %s: %v", c.seq, err)
		}
	}
}
