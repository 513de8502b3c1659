package hub

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/barrage-im/barrage/protocol/ops/trace"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// maxTraced bounds the traced messages of a room that wait for a flush. Few messages are
// traced.
const maxTraced = 64

// A traced message has arrived at this edge, but was not sent to the members yet.
type traced struct {
	epoch, seq uint64
	parent     trace.Context
	arrivedAt  time.Time
}

// A delivery counts the results of a flush, for the spans of the traced messages in it.
type delivery struct {
	messages []traced
	began    time.Time
	sent     atomic.Int64 // members
	busy     atomic.Int64 // members whose connection was busy
}

// rememberTraced stores which messages of a block are traced, if this edge has members that
// receive them. Caller holds mu.
func (r *Room) rememberTraced(list []*rpc.TracedMessage, now time.Time) {
	if r.hub.cfg.Trace == nil || r.localMembers == 0 {
		return
	}

	for _, m := range list {
		if parent, ok := trace.Read(m.GetContext()); ok && m.GetSeq() > r.flushed && len(r.traced) < maxTraced {
			r.traced = append(r.traced, traced{r.epoch, m.GetSeq(), parent, now})
		}
	}
}

// startDelivery moves the traced messages of a flush to a new delivery. Caller holds mu.
func (r *Room) startDelivery(f *flush, now time.Time) *delivery {
	d := &delivery{began: now}
	for _, t := range r.traced {
		if t.epoch == f.epoch && t.seq > f.from && t.seq <= f.head {
			d.messages = append(d.messages, t)
		}
	}

	// Keep only the messages that a later flush will send.
	r.traced = slices.DeleteFunc(r.traced, func(t traced) bool {
		return t.epoch != f.epoch || t.seq <= f.head
	})
	return d
}

func (d *delivery) add(sent, busy int) {
	if d != nil {
		d.sent.Add(int64(sent))
		d.busy.Add(int64(busy))
	}
}

// end records a span for each message, from its arrival at this edge to the last write.
func (d *delivery) end(r *Room) {
	if d == nil {
		return
	}

	now := r.hub.now()
	for _, m := range d.messages {
		span := trace.About(m.parent, trace.SpanDeliver, r.policy.Load().GetPattern(), m.arrivedAt)
		span.Room, span.Seq = r.name, m.seq
		span.Event(trace.EventFlushed, d.began)
		span.Set(trace.AttrDelivered, d.sent.Load())
		span.Set(trace.AttrBusy, d.busy.Load())
		span.End(now)
		r.hub.cfg.Trace.Record(span)
	}
}
