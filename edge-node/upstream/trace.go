package upstream

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/protocol/ops/trace"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// traced adds an event to a publish's span when the publish is sent. It returns the
// span's context, under which core creates its own spans.
func (o *op) traced(ordinal uint64, now time.Time) *rpc.Trace {
	event := trace.EventSent
	if o.tried {
		event = trace.EventSentAgain
	}
	o.publish.Trace.Event(event, now)
	return &rpc.Trace{Ordinal: ordinal, Context: o.publish.Trace.Bytes()}
}

// KeepSpans sends spans to the core node, which stores them for operators.
func (r *reader) KeepSpans(ctx context.Context, spans *rpc.Spans) error {
	l := r.acquireLink()
	if l == nil {
		return unavailable()
	}
	defer l.conn.release()

	_, err := l.core.KeepSpans(ctx, spans)
	if status.Code(err) == codes.Unimplemented {
		return fmt.Errorf("%w: core node %s has a version that does not store traces", trace.ErrRefused, l.node)
	}
	return err
}
