package hub

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/transport"
	"github.com/barrage-im/barrage/protocol/wire"
)

// maxBatch bounds the records of one batch, in bytes. In JSON one byte can become six,
// and the batch must stay smaller than protocol.MaxServerFrame.
const maxBatch = 128 << 10

// schedule flushes the room now, or when its flush window ends. Caller holds mu, and
// flushing is false.
func (r *Room) schedule(now time.Time) {
	window := r.rate.window()
	wait := r.lastFlush.Add(window).Sub(now)
	if wait <= 0 {
		r.queueFlush()
		return
	}
	r.hub.met.window.Observe(window.Seconds())
	r.flushing = true
	if r.timer == nil {
		r.timer = time.AfterFunc(wait, func() { r.hub.work.put(task{room: r}) })
		return
	}
	r.timer.Reset(wait)
}

// queueFlush queues a flush of the room for the workers. Caller holds mu.
func (r *Room) queueFlush() {
	if !r.flushing {
		r.flushing = true
		r.hub.work.put(task{room: r})
	}
}

// A flush is one batch of messages, encoded once for each format, for the members whose
// cursor is at from. The workers divide the room's member groups among themselves.
type flush struct {
	room     *Room
	epoch    uint64
	from, to uint64
	byFormat [transport.AllFormats][]byte
	push     bool            // the frames are not messages, and go to every member whatever its cursor
	what     stale           // if push: the state that busy and joining members are sent later
	state    *wire.RoomState // what a push of the state carries
	cut      bool            // more messages wait than fit into one batch: flush again immediately
	groups   []*memberGroup
	next     atomic.Int32 // index of the next group to handle
	left     atomic.Int32 // groups that are not finished

	// The shadow messages among the records, and the batches for the members that may see
	// them.
	records []byte
	shadows []shadow
	mu      sync.Mutex // guards private
	private map[privateKey][]byte

	delivery *delivery // nil: none of the messages is traced

	samples *samples // nil: every member gets this batch
	omitted omitted
	lazy    bool // perhaps no member needs this batch, so it is encoded on demand and kept in private
}

// A privateKey identifies the members that share a private batch: the sessions of one
// user, or all moderators (user is empty).
type privateKey struct {
	format transport.Format
	user   string
	public bool // the key is for the members of a lazy flush that see no shadow message; user is empty
}

// encodedFor returns the encoded batch for a member. If the batch has shadow messages that the
// member may see, the batch is private. The member shares it with the other sessions of
// its user or, if it is a moderator, with the other moderators.
func (f *flush) encodedFor(m *Member) []byte {
	if len(f.shadows) == 0 && !f.lazy {
		return f.byFormat[m.format]
	}
	v := m.view()
	key := privateKey{format: m.format, public: !v.seesAny(f.shadows)}
	if key.public && !f.lazy {
		return f.byFormat[m.format]
	}
	if !key.public && !v.moderates {
		key.user = v.user
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	encoded, made := f.private[key]
	if !made {
		encoded, _ = encodeBatch(m.format, f.room.name, f.epoch, v.open(f.records, f.shadows), f.omitted) // if nil, sendBacklog serves the member instead
		if f.private == nil {
			f.private = make(map[privateKey][]byte)
		}
		f.private[key] = encoded
	}
	return encoded
}

// flush sends the tail's new messages. A room has only one flush at a time, so messages
// that arrive meanwhile are sent together by the next one.
func (r *Room) flush() {
	now := r.hub.now()
	r.mu.Lock()
	f := &flush{room: r, epoch: r.epoch, from: r.flushed, groups: r.groups}
	var records []byte
	records, f.to = r.tail.read(f.from, r.tail.head, maxBatch)
	idle := f.to == f.from && !r.sweep
	if idle || len(f.groups) == 0 {
		r.flushed, r.flushing, r.sweep = r.tail.head, false, false
		r.mu.Unlock()
		return
	}
	f.records, f.shadows = records, r.tail.shadows(f.from, f.to)
	r.flushed, r.lastFlush, r.sweep = f.to, now, false
	if len(r.traced) > 0 {
		f.delivery = r.deliver(f, now)
	}
	r.sample(f, now)
	f.cut = f.to < r.tail.head
	formats := r.formats
	r.mu.Unlock()

	if f.to > f.from && !f.lazy {
		for format, n := range formats {
			if n == 0 {
				continue
			}
			encoded, err := encodeBatch(transport.Format(format), r.name, f.epoch, records, omitted{})
			if err != nil { // sendBacklog serves each member of this format instead
				r.hub.log.Error("could not encode records", "error", err)
				continue
			}
			f.byFormat[format] = encoded
		}
	}
	r.hub.met.flushes.Inc()
	r.hub.share(f)
}

// share divides the flush among this worker and the free ones.
func (h *Hub) share(f *flush) {
	f.left.Store(int32(len(f.groups)))
	for range min(len(f.groups), h.workers) - 1 {
		h.work.put(task{flush: f})
	}
	f.work()
}

// work handles groups until all are taken. The worker that finishes the last group ends
// the flush.
func (f *flush) work() {
	for {
		i := int(f.next.Add(1)) - 1
		if i >= len(f.groups) {
			return
		}
		if f.push {
			f.pushTo(f.groups[i])
		} else {
			f.send(f.groups[i])
		}
		if f.left.Add(-1) == 0 && !f.push {
			f.delivery.end(f.room)
			f.room.flushDone(f.cut)
		}
	}
}

// send writes the batch to the members of one group. For a member with the expected
// cursor it neither allocates nor wakes a goroutine.
func (f *flush) send(s *memberGroup) {
	h := f.room.hub
	clock := h.clock.Load()
	writes, size, busy := 0, 0, 0
	var covered, leftOut uint64
	s.mu.Lock()
	for _, m := range s.members {
		if m.state != live {
			continue
		}
		b := f
		if f.samples != nil {
			b = f.samples.batches[m.wish.under(f.samples.policy)]
		}
		if b == nil { // the first member of its tier has just joined
			m.sendBacklog()
			continue
		}
		if m.cursor != b.from || m.epoch != f.epoch {
			if m.epoch != f.epoch || m.cursor < b.to {
				m.sendBacklog()
			}
			continue
		}
		if b.from == b.to {
			continue
		}
		encoded := b.encodedFor(m)
		if encoded == nil { // the first member with this format joined while the batch was encoded
			m.sendBacklog()
			continue
		}
		switch err := m.conn.Send(encoded); {
		case err == nil:
			m.cursor = b.to
			covered += b.to - b.from
			leftOut += b.omitted.count()
			m.sent.Store(clock)
			writes++
			size += len(encoded)
		case errors.Is(err, transport.ErrBusy):
			m.state = lagging
			busy++
			h.met.lagged.Inc()
		default:
			m.state = lagging // the connection is closed, and its owner will leave the room
		}
	}
	s.mu.Unlock()
	f.delivery.add(writes, busy)
	h.met.writes.Add(float64(writes))
	h.met.bytes.Add(float64(size))
	h.met.deliveries.Add(float64(covered - leftOut))
	if leftOut > 0 {
		h.met.omitted.Add(float64(leftOut))
	}
}

// flushDone flushes again if messages have arrived meanwhile.
func (r *Room) flushDone(cut bool) {
	now := r.hub.now()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.flushing = false
	if r.closed {
		return
	}
	if r.sweep || cut {
		r.queueFlush()
	} else if r.flushed < r.tail.head {
		if r.count == 0 {
			r.flushed = r.tail.head
			return
		}
		r.schedule(now)
	}
}

// push sends a frame that is not a message to every member. Members that are joining or
// busy get the newest state later.
func (r *Room) push(frame *wire.ServerFrame, what stale) {
	r.mu.Lock()
	f := &flush{room: r, push: true, what: what, state: frame.GetRoom(), groups: r.groups}
	formats := r.formats
	r.mu.Unlock()
	if len(f.groups) == 0 {
		return
	}
	for format, n := range formats {
		if n > 0 {
			f.byFormat[format] = encodeFrame(transport.Format(format), frame)
		}
	}
	f.left.Store(int32(len(f.groups)))
	r.hub.work.put(task{flush: f})
}

func (f *flush) pushTo(s *memberGroup) {
	h := f.room.hub
	clock := h.clock.Load()
	writes := 0
	s.mu.Lock()
	if f.state != nil && f.state != f.room.State() { // the newer state has its own push, which may have overtaken this one
		s.mu.Unlock()
		return
	}
	for _, m := range s.members {
		if f.what == staleReactions && !m.watches {
			continue
		}
		encoded := f.byFormat[m.format]
		if m.state == joining || encoded == nil {
			m.stale |= f.what
			continue
		}
		switch err := m.conn.Send(encoded); {
		case err == nil:
			m.sent.Store(clock)
			m.stale &^= f.what
			writes++
		case errors.Is(err, transport.ErrBusy):
			m.stale |= f.what
			h.met.dropped.WithLabelValues("push_busy").Inc()
		}
	}
	s.mu.Unlock()
	h.met.writes.Add(float64(writes))
}

// Presence counts are pushed at most once per presenceEvery. In a room with more than
// presenceRoom members they are pushed even less often, because each push is a write to
// every member.
const (
	presenceEvery = time.Second
	presenceRoom  = 1000
)

// pushPresence pushes a changed member count, or schedules it if the last push was too
// recent.
func (r *Room) pushPresence(now time.Time) {
	r.mu.Lock()
	every := presenceEvery * time.Duration(max(1, r.count/presenceRoom))
	if !r.presence || r.count == 0 || now.Sub(r.lastPresence) < every {
		if r.presence {
			r.hub.later(r)
		}
		r.mu.Unlock()
		return
	}
	push := &wire.Presence{Room: r.name, Members: r.members, Joined: r.joined, Left: r.gone}
	r.presence, r.joined, r.gone, r.lastPresence = false, nil, nil, now
	r.mu.Unlock()
	r.push(&wire.ServerFrame{Body: &wire.ServerFrame_Presence{Presence: push}}, stalePresence)
}

// tooFar reports whether a cursor is so far behind that its member gets a gap instead of
// the missed messages.
func (h *Hub) tooFar(cursor, head uint64) bool { return head-cursor > uint64(h.cfg.Behind) }

var errNoCore = &protocol.Error{Code: protocol.Unavailable, Message: "core cannot be reached at the moment; join again", RetryAfter: 1000}
