package hub

import (
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/barrage-im/barrage/protocol/transport"
)

const (
	// Pages and segments end at multiples of these numbers of messages, so members that start
	// at different positions soon need the same ones. Large messages make them end earlier.
	pageSpan    = 512
	segmentSpan = 32

	pageBytes    = 256 << 10
	segmentBytes = 16 << 10 // limits a segment's records, which stay in memory while a slow connection sends them

	segmentOverhead = 192 // bytes that a cached segment needs besides its frame

	// backlogTTL is how long pages and segments are cached.
	backlogTTL = 5 * time.Second
)

// nextBoundary returns the first multiple of span after seq.
func nextBoundary(seq, span uint64) uint64 { return seq - seq%span + span }

// A backlog caches what the members of a room need to catch up: pages of the history before the
// tail, and encoded segments of pages and of the tail. It must see every retraction, so the room
// drops it when the feed has a gap or a new epoch. Room.mu guards it.
type backlog struct {
	total *atomic.Int64 // Hub.cachedBytes

	pages     []*page              // in the order in which they were read
	pageSize  int                  // bytes of all pages
	reads     map[uint64]*pageRead // in flight, by the boundary at which they end
	checkedAt time.Time            // when core last confirmed Room.first

	segments    map[segmentKey]*segment
	segmentSize int    // bytes of all segments
	version     uint64 // changes with every retraction
}

// A page is a run of messages from history.
type page struct {
	tail
	readAt time.Time
	pinned bool // the members that have waited for it have not had their turn yet
}

// A segmentKey identifies the members that can share a segment.
type segmentKey struct {
	after, to uint64 // the segment covers the seqs in (after, to]
	sampled   bool
	keep      int // how many ordinary messages the sample keeps
	format    transport.Format
	deflate   bool
}

// A segment is an encoded batch for members that catch up. It is immutable.
type segment struct {
	encoded   []byte
	last      uint64 // the newest seq in the segment; at most segmentKey.to
	omitted   omitted
	shadows   []shadow // members that may see one of these need a segment of their own
	encodedAt time.Time
}

func (s *segment) size() int {
	return segmentOverhead + cap(s.encoded) + shadowBytes(s.shadows, 0, math.MaxUint64)
}

// ensureBacklog returns the room's backlog, and creates it if necessary. Caller holds mu.
func (r *Room) ensureBacklog() *backlog {
	if r.backlog == nil {
		r.backlog = &backlog{total: &r.hub.cachedBytes, reads: make(map[uint64]*pageRead), segments: make(map[segmentKey]*segment)}
	}
	return r.backlog
}

// dropBacklog frees the room's backlog. Reads in flight discard their results. Caller holds mu.
func (r *Room) dropBacklog() {
	if b := r.backlog; b != nil {
		b.account(-b.pageSize, -b.segmentSize)
		r.backlog = nil
	}
}

// account adds to the byte counts of this backlog and of the hub. Negative values subtract.
func (b *backlog) account(pageDelta, segmentDelta int) {
	b.pageSize += pageDelta
	b.segmentSize += segmentDelta
	b.total.Add(int64(pageDelta + segmentDelta))
}

// pageAfter returns a page that has the message after seq, or nil.
func (b *backlog) pageAfter(seq uint64) *page {
	for _, p := range slices.Backward(b.pages) {
		if p.base <= seq && seq < p.head {
			return p
		}
	}
	return nil
}

func (b *backlog) addPage(p *page) {
	b.pages = append(b.pages, p)
	b.account(p.bytes, 0)
}

func (b *backlog) addSegment(key segmentKey, s *segment) {
	if b.segments[key] == nil {
		b.segments[key] = s
		b.account(0, s.size())
	}
}

// removePages removes the pages that match and are not pinned, oldest first.
func (b *backlog) removePages(match func(*page) bool) {
	b.pages = slices.DeleteFunc(b.pages, func(p *page) bool {
		if p.pinned || !match(p) {
			return false
		}
		b.account(-p.bytes, 0)
		return true
	})
}

func (b *backlog) removeSegment(key segmentKey) {
	b.account(0, -b.segments[key].size())
	delete(b.segments, key)
}

// evict reduces pages and segments to limit bytes each. Segments are chosen at random: members
// scan them in order, which is the worst case for LRU.
func (b *backlog) evict(limit int) {
	b.removePages(func(*page) bool { return b.pageSize > limit })

	for key := range b.segments {
		if b.segmentSize <= limit {
			break
		}
		b.removeSegment(key)
	}
}

// expire removes what was cached before a time, and reports whether the backlog is unused now.
func (b *backlog) expire(before time.Time) (unused bool) {
	b.removePages(func(p *page) bool { return p.readAt.Before(before) })

	for key, s := range b.segments {
		if s.encodedAt.Before(before) {
			b.removeSegment(key)
		}
	}

	return len(b.pages)+len(b.segments)+len(b.reads) == 0 && b.checkedAt.Before(before)
}

// apply removes retracted messages from everything that is cached or being read.
func (b *backlog) apply(list []removal) {
	if len(list) == 0 {
		return
	}

	b.version++
	for _, read := range b.reads {
		read.removals = append(read.removals, list...)
	}

	for _, p := range b.pages {
		size := p.bytes
		p.apply(list)
		b.account(p.bytes-size, 0)
	}

	for key := range b.segments {
		// A purge may remove messages from any segment. A retraction affects only the segments that contain its target.
		affects := func(r removal) bool { return r.purge.user != "" || key.after < r.seq && r.seq <= key.to }
		if slices.ContainsFunc(list, affects) {
			b.removeSegment(key)
		}
	}
}
