package room

import (
	"cmp"
	"container/heap"
	"encoding/binary"
	"strings"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops/shrink"
	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	// MaxPauses bounds the users of a shard who wait in slow mode, to about 150 MB of memory. For a further one, the
	// pause that would end first is ended early.
	MaxPauses = 1 << 20
	// sweepPauses bounds the ended pauses that one entry removes. That is more than an entry can begin.
	sweepPauses = 4096
)

// A pause is the time after a user's message to a room in slow mode. It belongs to the room's name, because a pause
// may last longer than an idle room.
type pause struct {
	key          string // rpc.UserInRoom
	since, until int64  // the shard's time; since < until
	place        int    // index in pauses.byEnd
}

// pauses are those of a shard. Some may have ended, and wait to be removed.
type pauses struct {
	byKey map[string]*pause
	peak  shrink.Peak // of byKey
	byEnd pauseHeap
}

// pauseFor returns how long the user of a publish must wait between two messages, in ms; 0: not at all. Edges write
// to moderation feeds in the names of users, so those have no slow mode.
func (s *Shard) pauseFor(p *rpc.PublishView, policy *rpc.Policy, mod *moderation) int64 {
	ms := cmp.Or(mod.slow(), policy.SlowModeMs)
	if ms == 0 || p.Service || p.Rank >= uint64(rpc.Rank_MODERATOR) || s.Level() < rpc.LevelSlowMode || protocol.IsFeed(string(p.Room)) {
		return 0
	}
	return int64(ms)
}

// slowed returns SlowMode and the time to wait if a publish comes too early. The lane then refuses that user's later
// publishes to the room until it is released, so that none overtakes this one. Other users are not held up.
func (s *Shard) slowed(l *lane, p *rpc.PublishView, length int64) (code protocol.Code, wait int64) {
	if length == 0 && len(l.held) == 0 {
		return protocol.OK, 0
	}
	key := rpc.UserInRoom(string(p.Room), string(p.User))
	if _, held := l.held[key]; held {
		return protocol.OutOfOrder, 0
	}
	x := s.pauses.byKey[key]
	if x == nil || length == 0 {
		return protocol.OK, 0
	}
	// A slow mode that has become shorter applies at once, a longer one from the next message on.
	if wait = min(x.until, x.since+length) - s.time; wait <= 0 {
		return protocol.OK, 0
	}
	s.hold(l, key)
	return protocol.SlowMode, wait
}

// beginPause notes that a publish was stored in slow mode.
func (s *Shard) beginPause(p *rpc.PublishView, length int64) {
	x := &pause{key: rpc.UserInRoom(string(p.Room), string(p.User)), since: s.time, until: s.time + length}
	if before := s.pauses.byKey[x.key]; before != nil {
		s.pauses.remove(before)
	} else if len(s.pauses.byEnd) >= s.limits.pauses {
		s.endFirstPause()
	}
	s.pauses.add(x)
	s.put(pauseKey(x), binary.AppendUvarint(uvarint(uint64(x.since)), uint64(x.until)))
}

// endPauses removes the pauses that have ended, at most sweepPauses of them.
func (s *Shard) endPauses() {
	for n := 0; n < sweepPauses && len(s.pauses.byEnd) > 0 && s.pauses.byEnd[0].until <= s.time; n++ {
		s.endFirstPause()
	}
}

func (s *Shard) endFirstPause() {
	x := s.pauses.byEnd[0]
	s.pauses.remove(x)
	s.batch.Delete(pauseKey(x))
}

func roomOfPause(key string) string {
	name, _, _ := strings.Cut(key, "\x00")
	return name
}

func pauseKey(x *pause) []byte { return append([]byte{keyPause}, x.key...) }

func (s *Shard) loadPause(k, v []byte) bool {
	f := fields{b: v}
	s.pauses.add(&pause{key: string(k), since: int64(f.uvarint()), until: int64(f.uvarint())})
	return !f.bad
}

func (p *pauses) add(x *pause) {
	if p.byKey == nil {
		p.byKey = make(map[string]*pause)
	}
	p.byKey[x.key] = x
	heap.Push(&p.byEnd, x)
}

func (p *pauses) remove(x *pause) {
	shrink.Delete(&p.byKey, &p.peak, x.key)
	heap.Remove(&p.byEnd, x.place)
	p.byEnd = shrink.Slice(p.byEnd)
}

// due returns the first full second after the next pause ends, so that one tick removes many.
func (p *pauses) due() int64 {
	if len(p.byEnd) == 0 {
		return never
	}
	return (p.byEnd[0].until/1000 + 1) * 1000
}

// pauseHeap has the pause that ends first at its top. Keys decide between equal ends, so that all replicas agree.
type pauseHeap []*pause

func (h pauseHeap) Len() int { return len(h) }
func (h pauseHeap) Less(i, j int) bool {
	return h[i].until < h[j].until || h[i].until == h[j].until && h[i].key < h[j].key
}

func (h pauseHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].place, h[j].place = i, j
}

func (h *pauseHeap) Push(x any) {
	p := x.(*pause)
	p.place = len(*h)
	*h = append(*h, p)
}

func (h *pauseHeap) Pop() any {
	last := len(*h) - 1
	p := (*h)[last]
	(*h)[last] = nil
	*h = (*h)[:last]
	return p
}
