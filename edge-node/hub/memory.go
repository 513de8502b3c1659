package hub

import (
	"time"

	"github.com/barrage-im/barrage/edge-node/overload"
)

// burstFactor times Config.TailBytes bounds each of these for a room: the tail with its unflushed
// messages, the cached pages, and the cached segments. With the defaults, that holds Config.Behind
// chat messages.
const burstFactor = 4

// shortOfMemory reports whether tails and backlogs must shrink.
func (h *Hub) shortOfMemory() bool {
	return h.cachedBytes.Load() > h.cfg.TotalTailBytes || h.cfg.Overload.MemoryPressure() >= overload.High
}

// backlogLimit returns the bytes that the room may cache in pages, and again in segments. Without
// enough of a cache, each member reads a page for each segment. So a crowd keeps its cache even
// while memory is short. Caller holds mu.
func (r *Room) backlogLimit() int {
	limit := burstFactor * r.hub.cfg.TailBytes
	if r.hub.shortOfMemory() {
		limit = min(r.localMembers, limit/segmentBytes) * segmentBytes
	}
	return max(limit, 2*pageBytes)
}

// tailLimit returns the bytes that the tail may keep when it grows from size.
func (r *Room) tailLimit(size int) int {
	if r.hub.shortOfMemory() {
		return min(r.hub.cfg.TailBytes, max(size/2, minTailBytes))
	}
	return r.hub.cfg.TailBytes
}

// trimTail enforces the tail's limits, and accounts for its change from size bytes. If flushes
// are too far behind, it also drops unflushed messages. Samplers keep what they need of those,
// and other members catch up from history. Caller holds mu.
func (r *Room) trimTail(size int) {
	h := r.hub
	t := &r.tail

	limit := r.tailLimit(size)
	if limit < min(t.bytes, h.cfg.TailBytes) {
		r.earlier.shrunk = true
	}
	t.trim(limit, h.cfg.TailMessages, r.flushedToAll())

	// If the tail is still too large, unflushed messages fill it.
	if t.bytes > h.cfg.TailBytes && t.bytes > r.backlogLimit() {
		base := t.baseWithin(r.backlogLimit() / 2)
		r.sampling.condense(t, base)
		t.dropThrough(base)
		if base > r.flushed {
			h.cfg.Overload.Shed(overload.Chat, overload.Stale, int(base-r.flushed))
			r.flushed = base
		}

		r.checkAllCursors = true
		r.queueFlush()
	}

	h.cachedBytes.Add(int64(t.bytes - size))
}

// baseWithin returns the base at which the tail has at most limit bytes, or only one chunk.
func (t *tail) baseWithin(limit int) uint64 {
	base, size := t.base, t.bytes
	for i := 0; i < len(t.chunks)-1 && size > limit; i++ {
		base = t.chunks[i].last()
		size -= t.chunks[i].size()
	}
	return base
}

// reclaim frees memory, also in a room that gets no messages. Caller holds mu.
func (r *Room) reclaim(now time.Time) {
	ttl := backlogTTL
	if r.hub.shortOfMemory() {
		ttl = sweepEvery
	}

	size := r.tail.bytes
	r.dropExpired(now)
	r.trimTail(size)

	if r.backlog != nil && r.backlog.expire(now.Add(-ttl)) {
		r.dropBacklog()
	}
}
