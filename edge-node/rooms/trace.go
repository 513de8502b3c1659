package rooms

import (
	"context"
	"log/slog"
	"time"

	"github.com/barrage-im/barrage/edge-node/auth"
	"github.com/barrage-im/barrage/edge-node/upstream"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops/trace"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/token"
)

// A tracer records the spans of publishes.
type tracer struct {
	spans    *trace.Tracer // nil: no tracing
	policies *policies
	log      *slog.Logger
}

// choose decides whether a message is traced, and in which trace. A sender whose token
// allows it can provide its own trace, and then the sender decides whether the trace is
// recorded. chosen is true if the message is traced.
func (t *tracer) choose(claims *auth.Claims, room string, traceparent []byte, now time.Time) (parent trace.Context, chosen bool) {
	if len(traceparent) > 0 && claims.May(token.Trace, room) {
		if parent, ok := trace.Parse(traceparent); ok {
			return parent, t.spans.Follow(parent, now)
		}
	}
	return trace.Context{}, t.spans.Choose(now)
}

// beginTrace creates the span of a publish. It starts when the frame arrived.
func beginTrace(parent trace.Context, out *upstream.Publish, policy *rpc.Policy) *trace.Span {
	span := trace.About(parent, trace.SpanPublish, policy.GetPattern(), out.ReceivedAt)
	span.Room = out.Room
	return span
}

// traceChecked records that the checks are done, and that the message is about to be sent to
// core.
func traceChecked(span *trace.Span, v *verdict, now time.Time) {
	span.Set(trace.AttrVerdict, v.Action.String())
	span.Event(trace.EventChecked, now)
}

// end ends the span of a publish when its outcome is known. It returns the trace's
// id, or "" if the message is not traced. A message that was slow is traced now even if
// it was not chosen; its trace has only this span.
//
//nolint:contextcheck,nolintlint // a publish outlives its request; nolintlint does not see that this covers the callers
func (t *tracer) end(p *upstream.Publish, r *rpc.Result, code protocol.Code, took time.Duration) string {
	span := p.Trace
	if span == nil {
		if took < trace.SlowAfter || !t.spans.Slow(took, time.Now()) {
			return ""
		}
		span = beginTrace(trace.Context{}, p, t.policies.table().Of(p.Room))
		span.Set(trace.AttrSlow, true)
	}

	span.Seq = r.GetSeq()
	if r.GetDuplicate() {
		span.Set(trace.AttrDuplicate, true)
	}

	outcome := "ok"
	if code != protocol.OK {
		outcome = code.Name()
		span.Set(trace.AttrError, outcome)
		span.Fail(outcome)
	}

	level := slog.LevelDebug
	if code != protocol.OK || took >= trace.SlowAfter {
		level = slog.LevelInfo
	}

	span.End(p.ReceivedAt.Add(took))
	t.spans.Record(span)
	t.log.Log(context.Background(), level, "traced message finished", "trace_id", span.ID(), "outcome", outcome, "seq", span.Seq, "took", took)
	return span.ID()
}
