package hub

import (
	"errors"
	"time"

	"github.com/barrage-im/barrage/protocol/transport"
	"github.com/barrage-im/barrage/protocol/wire"
)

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
// recent. In a room without members the change waits for Hub.admit.
func (r *Room) pushPresence(now time.Time) {
	r.mu.Lock()
	every := presenceEvery * time.Duration(max(1, r.count/presenceRoom))
	if !r.presence || r.count == 0 || now.Sub(r.lastPresence) < every {
		if r.presence && r.count > 0 {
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
