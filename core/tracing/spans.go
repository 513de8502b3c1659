package tracing

import (
	"context"
	"slices"
	"sync"

	"github.com/barrage-im/barrage/core/peers"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Limits of the spans that a node keeps. They are for a quick check right after a message was sent; a trace collector
// keeps them for longer.
const (
	// maxSpans bounds the spans that a node keeps. It is enough for about a thousand messages.
	maxSpans = 8192
	// maxSpanBytes bounds one span. A typical one has a few hundred bytes.
	maxSpanBytes = 4 << 10
	// maxFound bounds the spans in one response.
	maxFound = 1024
	// maxTraces bounds the traced messages of one proposal.
	maxTraces = 64
)

// spans keeps the newest spans of this node and of its edges.
type spans struct {
	mu   sync.Mutex // guards the fields below
	ring []*rpc.Span
	next int // index of the oldest span, once the ring is full
}

// Record stores spans in place of the oldest ones. It never fails.
func (r *Recorder) Record(_ context.Context, list *rpc.Spans) error {
	kept := &r.kept
	kept.mu.Lock()
	defer kept.mu.Unlock()

	for _, s := range list.GetSpans() {
		switch {
		case len(s.GetData())+len(s.GetRoom())+len(s.GetTrace()) > maxSpanBytes:
			// The span is too large, and is dropped.
		case len(kept.ring) < maxSpans:
			kept.ring = append(kept.ring, s)
		default:
			kept.ring[kept.next] = s
			kept.next = (kept.next + 1) % maxSpans
		}
	}
	return nil
}

// Find returns this node's spans of the traces that the request names, or that have a span about the requested message.
func (r *Recorder) Find(q *rpc.TraceRequest) *rpc.Spans {
	kept := &r.kept
	kept.mu.Lock()
	defer kept.mu.Unlock()

	wanted := map[string]bool{}
	for _, id := range q.GetTraces() {
		wanted[string(id)] = true
	}
	for _, s := range kept.ring {
		if q.GetSeq() != 0 && s.GetSeq() == q.GetSeq() && s.GetRoom() == q.GetRoom() {
			wanted[string(s.GetTrace())] = true
		}
	}

	out := &rpc.Spans{}
	for _, s := range kept.ring {
		if wanted[string(s.GetTrace())] && len(out.Spans) < maxFound {
			out.Spans = append(out.Spans, s)
		}
	}
	return out
}

// Search queries every node twice: first for the traces of the message, and then for all spans of these traces.
// The second round is needed because the span of a failed commit does not name the message.
func (r *Recorder) Search(ctx context.Context, q *rpc.TraceRequest) *rpc.Spans {
	messageSpans := r.findAll(ctx, q)
	byTrace := &rpc.TraceRequest{}
	for _, s := range messageSpans.GetSpans() {
		if !slices.ContainsFunc(byTrace.Traces, func(id []byte) bool { return string(id) == string(s.GetTrace()) }) {
			byTrace.Traces = append(byTrace.Traces, s.GetTrace())
		}
	}
	if len(byTrace.Traces) == 0 {
		return messageSpans
	}
	return r.findAll(ctx, byTrace)
}

// findAll queries all nodes at the same time, and waits at most call.StatusTimeout.
func (r *Recorder) findAll(ctx context.Context, q *rpc.TraceRequest) *rpc.Spans {
	out := r.Find(q)
	responses, unreachable := peers.CallOthers(ctx, r.peers, func(ctx context.Context, peer rpc.PeerClient) (*rpc.Spans, error) {
		return peer.FindSpans(ctx, q)
	})
	for _, found := range responses {
		out.Spans = append(out.Spans, found.GetSpans()...)
	}
	out.Unreachable = unreachable
	return out
}
