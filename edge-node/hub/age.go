package hub

import (
	"sync/atomic"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops/steady"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A recentMax is the largest duration of the current and the previous period.
type recentMax struct{ current, previous atomic.Int64 }

func (p *recentMax) observe(d time.Duration) {
	for {
		old := p.current.Load()
		if int64(d) <= old || p.current.CompareAndSwap(old, int64(d)) {
			return
		}
	}
}

// rotate starts a new period.
func (p *recentMax) rotate() { p.previous.Store(p.current.Swap(0)) }

func (p *recentMax) value() time.Duration {
	return time.Duration(max(p.current.Load(), p.previous.Load()))
}

// transit measures how old a room's messages are when they reach this edge.
type transit struct {
	age atomic.Int64 // of the newest block, as a time.Duration

	// Guarded by Room.mu.
	hasOffset bool
	offsetMS  int64 // the shard's time, less the wall-clock time in its records
}

// observeTransit takes a block that has just arrived. Caller holds mu.
func (r *Room) observeTransit(block *rpc.Block) {
	t := &r.transit
	recordMS := protocol.RecordTime(block.GetRecords())

	// Blocks that core has read from its store have no time of the shard, so they need the offset of an earlier one.
	if block.GetTimeMs() != 0 {
		t.hasOffset = true
		t.offsetMS = block.GetTimeMs() - recordMS
	}

	// The history that comes with a new subscription is old, but not late.
	var age time.Duration
	if t.hasOffset && recordMS != 0 && block.GetFirst() > r.joinHead {
		age = r.hub.core.AgeOf(r.name, recordMS+t.offsetMS)
	}
	t.age.Store(int64(age))
}

// observeAge records how long messages have waited on this edge before they were written to a number of viewers.
func (r *Room) observeAge(waited time.Duration, viewers int) {
	h := r.hub
	h.met.age.Observe(waited.Seconds())
	h.deliveryAge.observe(waited)
	h.cfg.Meter.Delivered(r.name, time.Duration(r.transit.age.Load())+waited, viewers)
}

// Delay returns how far delivery is behind. That is the longest time that a message has spent on this edge during the
// last second, or the time that the oldest task has waited for a worker, whichever is longer. It excludes waits for
// slow connections, but includes the flush window, so a healthy edge reports up to about 300 ms.
func (h *Hub) Delay() time.Duration { return max(h.deliveryAge.value(), h.work.wait()) }

// arrival returns when a message reached this edge (steady.Nano). For a message that is older than the tail, it uses
// the tail's oldest message. If no arrival time is recorded, it returns the current time.
func (t *tail) arrival(seq uint64, now time.Time) int64 {
	if i := t.find(seq); i < len(t.chunks) && t.chunks[i].arrivedAt != 0 {
		return t.chunks[i].arrivedAt
	}
	return steady.Nano(now)
}

// timeOf returns core's timestamp of a message in the tail.
func (t *tail) timeOf(seq uint64) time.Time {
	return time.UnixMilli(protocol.RecordTime(t.chunks[t.find(seq)].part(seq-1, seq)))
}
