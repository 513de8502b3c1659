package room

import (
	"encoding/binary"
	"math"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Limits of the events that wait for webhooks. Above them, the oldest references are deleted, and the webhooks that have
// not received them get events.lost.
const (
	// referenceBytes is the overhead that is counted for each reference: for its memory, and for the block that
	// it keeps.
	referenceBytes = 256

	keepEventsMS = int64(rpc.MaxEventAgeMS)
	// trimReferences bounds the references that one entry deletes.
	trimReferences = 4096
	// singleDeletes is the largest number of a queue's references that are deleted one by one. At the byte limit
	// every entry deletes a few, and that many deleted ranges would slow down all reads of the store.
	singleDeletes = 64
)

// outbox holds the references to events that webhooks have not received yet or may want again, in queues that are
// delivered independently of each other. A room is always in the same queue. It is nil until the shard gets webhooks.
type outbox struct {
	version uint64   // of the webhooks
	hooks   []*hook  // those that are on or paused, by name
	stopped []string // names of the others
	queues  [rpc.EventQueues]eventQueue
	lost    int64 // when a reference was last deleted before all webhooks had received it; as people see it
	bytes   int64 // of all references
	whole   int64 // all references from this time on are still kept; the shard's time

	erasures queue[erasure] // the oldest first

	// From the table of webhooks.
	keepBytes, replayMS int64  // the most that a webhook asks for
	regionChange        uint64 // number of the newest one

	passed [rpc.EventQueues]uint64 // the number up to which all webhooks have received a queue
}

// eventQueue has consecutive references. The number of the first one continues to grow when there are none.
type eventQueue struct {
	first uint64
	refs  queue[reference]
}

// reference is the in-memory part of a stored reference.
type reference struct {
	time  int64 // the shard's time
	bytes int
	name  string // of its room; empty: it is about none
	room  *room  // nil: it refers to no messages
	last  uint64 // seq of the last message
}

func (q *eventQueue) next() uint64 { return q.first + uint64(q.refs.len()) }

// queueOf returns the queue of a room. All rooms of a shard may have the same FNV-1a hash modulo 16, because that
// selects the shard, so the hash is mixed.
func queueOf(room string) int {
	const offset, prime, mix = 14695981039346656037, 1099511628211, 0x9e3779b97f4a7c15
	about, known := aboutRoom(room)
	if !known {
		about = room
	}
	h := uint64(offset)
	for i := range len(about) {
		h = (h ^ uint64(about[i])) * prime
	}
	return int(h * mix >> 60)
}

// pass updates passed from the cursors of the webhooks.
func (o *outbox) pass() {
	for q := range o.passed {
		o.passed[q] = math.MaxUint64
		for _, h := range o.hooks {
			o.passed[q] = min(o.passed[q], h.cursors[q])
		}
	}
}

// push adds a reference that is already stored.
func (o *outbox) push(queue int, ref reference, first uint64) {
	o.queues[queue].refs.push(ref)
	o.bytes += int64(ref.bytes)
	if ref.room != nil {
		ev := ref.room.eventsOf()
		if ev.refs == 0 {
			ev.from = first
		}
		ev.refs++
	}
}

// trimEvents deletes the references that are no longer needed, and those beyond the limits.
func (s *Shard) trimEvents() {
	o := s.outbox
	if o == nil {
		return
	}
	budget, before := trimReferences, [rpc.EventQueues]uint64{}
	for q := range o.queues {
		queue := &o.queues[q]
		before[q] = queue.first
		for ; budget > 0 && o.expiry(q) <= s.time; budget-- {
			if queue.first > o.passed[q] {
				o.lost = s.day.Of(s.time)
				s.effects.EventsExpired++
			}
			s.popReference(queue)
		}
	}
	for ; budget > 0 && s.tooManyEvents(); budget-- {
		queue := o.oldest(true) // events that are kept only for a replay never displace undelivered ones
		if queue == nil {
			queue = o.oldest(false)
			o.lost = s.day.Of(s.time)
			s.effects.EventsOverflowed++
		}
		s.popReference(queue)
	}
	changed := false
	for q := range o.queues {
		if to := o.queues[q].first; to != before[q] {
			s.deleteReferences(q, before[q], to)
			changed = true
		}
	}
	if changed {
		s.storeNumbers()
	}
	s.trimErasures()
}

// tooManyEvents reports whether a reference must be deleted. Delivered ones leave a quarter of the limit free: a replay
// makes them undelivered, and new events must not push them out before they are sent.
func (s *Shard) tooManyEvents() bool {
	o := s.outbox
	limit := min(o.keepBytes, s.limits.eventBytes)
	return o.bytes > limit || o.bytes > limit/4*3 && o.oldest(true) != nil
}

func (s *Shard) deleteReferences(queue int, from, to uint64) {
	if to-from > singleDeletes {
		s.batch.DeleteRange(eventKey(queue, from), eventKey(queue, to))
		return
	}
	for number := from; number < to; number++ {
		s.batch.Delete(eventKey(queue, number))
	}
}

// expiry returns when the oldest reference of a queue is no longer needed, or too old.
func (o *outbox) expiry(q int) int64 {
	queue := &o.queues[q]
	switch {
	case queue.refs.len() == 0:
		return never
	case queue.first > o.passed[q]:
		return queue.refs.at(0).time + keepEventsMS + 1
	case o.replayMS == 0:
		return 0
	}
	return ((queue.refs.at(0).time+o.replayMS)/1000 + 1) * 1000 // a full second, so that one entry deletes many
}

// oldest returns the queue with the oldest reference that all webhooks have received, or that some have not. It returns
// nil if there is none.
func (o *outbox) oldest(received bool) (found *eventQueue) {
	for q := range o.queues {
		queue := &o.queues[q]
		if queue.refs.len() > 0 && (queue.first <= o.passed[q]) == received && (found == nil || queue.refs.at(0).time < found.refs.at(0).time) {
			found = queue
		}
	}
	return found
}

// popReference removes the oldest reference of a queue from memory. The room deletes the blocks that only this one has
// kept.
func (s *Shard) popReference(queue *eventQueue) {
	ref := *queue.refs.at(0)
	queue.refs.pop(1)
	queue.first++
	s.outbox.bytes -= int64(ref.bytes)
	s.outbox.whole = max(s.outbox.whole, ref.time+1)
	if r := ref.room; r != nil {
		r.events.refs--
		r.events.from = ref.last + 1
		if r.hasUnneeded() {
			s.touch(r)
		}
	}
}

// eventsDue returns when a tick is needed for trimEvents.
func (s *Shard) eventsDue() int64 {
	due, o := never, s.outbox
	if o == nil {
		return due
	}
	for q := range o.queues {
		due = min(due, o.expiry(q))
	}
	if due <= s.time || s.tooManyEvents() {
		return max(s.time, 1) // with the next tick
	}
	return due
}

func eventKey(queue int, number uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte{keyEvent, byte(queue)}, number)
}

// storeNumbers stores the first number of each queue, and when something was lost.
func (s *Shard) storeNumbers() {
	v := uvarint(uint64(s.outbox.lost))
	for q := range s.outbox.queues {
		v = binary.AppendUvarint(v, s.outbox.queues[q].first)
	}
	s.put([]byte{keyNumbers}, binary.AppendUvarint(v, uint64(s.outbox.whole)))
}

func (s *Shard) loadNumbers(_, v []byte) bool {
	first, lost, whole, ok := decodeNumbers(v)
	s.outbox = &outbox{lost: lost, whole: whole}
	for q := range first {
		s.outbox.queues[q].first = first[q]
	}
	s.outbox.pass()
	return ok
}

func decodeNumbers(v []byte) (first [rpc.EventQueues]uint64, lost, whole int64, ok bool) {
	f := fields{b: v}
	lost = int64(f.uvarint())
	for q := range first {
		first[q] = f.uvarint()
	}
	whole = int64(f.optional())
	return first, lost, whole, !f.bad
}

func (s *Shard) loadEvent(k, v []byte) bool {
	if s.outbox == nil || len(k) != 9 || k[0] >= rpc.EventQueues || binary.BigEndian.Uint64(k[1:]) != s.outbox.queues[k[0]].next() {
		return false
	}
	h, ok := decodeHappening(v)
	if !ok {
		return false
	}
	ref := reference{time: h.time, bytes: h.bytes, name: h.room}
	if h.count > 0 {
		if ref.room = s.rooms[h.room]; ref.room == nil || ref.room.epoch != h.epoch {
			return false
		}
		ref.last = h.last()
	}
	s.outbox.push(int(k[0]), ref, h.first)
	return true
}

// refer stores a reference to what has happened in a room.
func (s *Shard) refer(h *happening, r *room) { s.referIn(queueOf(h.room), h, r) }

func (s *Shard) referIn(queue int, h *happening, r *room) {
	k := append(s.key[:0], keyEvent, byte(queue))
	k = binary.BigEndian.AppendUint64(k, s.outbox.queues[queue].next())
	v := h.append(machine.BeginValue(s.value))
	s.batch.Set(k, machine.EndValue(k, v))
	s.key, s.value = k, v
	ref := reference{time: h.time, bytes: h.bytes, name: h.room}
	if h.count > 0 {
		ref.room, ref.last = r, h.last()
	}
	s.outbox.push(queue, ref, h.first)
	s.effects.Events |= 1 << queue
}
