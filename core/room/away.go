package room

import (
	"encoding/binary"
	"maps"
	"slices"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/protocol/ops/shrink"
)

// A client that loses its connection is usually back within a second, through another edge. That is not reported to
// webhooks: a user who returns within awayMS counts as never having left, and a room that has members again within
// that time was never vacated. So a room remembers who is away, and reports it later.
const awayMS = 3000

// everybody stands for all members among the users who are away: the room was vacated. No user has an empty ID.
const everybody = ""

// roomEvents is what a room needs for webhooks. It is nil while the shard has no webhooks.
type roomEvents struct {
	wanted  kinds
	version uint64 // of the webhooks from which wanted was calculated

	// The references to messages of this room. While there are any, the blocks are kept, starting at seq from.
	refs int
	from uint64

	away map[string]absence // by user, or everybody
	peak shrink.Peak        // of away
}

type absence struct {
	time, day int64 // since when; the shard's time, and as people see it
	name      string
}

func (r *room) eventsOf() *roomEvents {
	if r.events == nil {
		r.events = &roomEvents{}
	}
	return r.events
}

func (o *outbox) wantedOf(r *room) kinds {
	ev := r.eventsOf()
	if ev.version != o.version {
		ev.version, ev.wanted = o.version, o.kindsOf(r.name)
	}
	return ev.wanted
}

// isAway reports whether the room still has to report who has left.
func (r *room) isAway() bool { return r.events != nil && len(r.events.away) > 0 }

func (r *room) awayKey(user string) []byte {
	return append(append([]byte{keyAway}, r.path...), user...)
}

func (s *Shard) leaves(r *room, user, name string) {
	if r.events.away == nil {
		r.events.away = make(map[string]absence)
	}
	a := absence{s.time, s.day.Of(s.time), name}
	r.events.away[user] = a
	s.put(r.awayKey(user), append(binary.AppendUvarint(uvarint(uint64(a.time)), uint64(a.day)), name...))
}

// cameBack reports whether a user was away, and forgets it.
func (s *Shard) cameBack(r *room, user string) bool {
	if _, ok := r.events.away[user]; !ok {
		return false
	}
	shrink.Delete(&r.events.away, &r.events.peak, user)
	s.batch.Delete(r.awayKey(user))
	return true
}

// forgetAway forgets all users who are away, because the room no longer knows who comes back.
func (s *Shard) forgetAway(r *room) {
	if r.isAway() {
		r.events.away = nil
		lo := r.awayKey(everybody)
		s.batch.DeleteRange(lo, machine.PrefixEnd(lo))
	}
}

// reportAway adds the users who have been away for long enough.
func (s *Shard) reportAway(r *room, wanted kinds, h *happening) {
	for _, user := range slices.Sorted(maps.Keys(r.events.away)) {
		a := r.events.away[user]
		if s.time < a.time+awayMS {
			continue
		}
		s.cameBack(r, user)
		switch {
		case user == everybody && wanted&kindVacated != 0:
			h.vacated, h.since = true, a.day
		case user != everybody && wanted&kindLeft != 0:
			h.left = append(h.left, person{user, a.name, a.day})
		}
	}
}

func (s *Shard) loadAway(k, v []byte) bool {
	r, user := s.roomOfKey(k)
	if r == nil {
		return false
	}
	f := fields{b: v}
	a := absence{time: int64(f.uvarint()), day: int64(f.uvarint())}
	a.name = string(f.b)
	ev := r.eventsOf()
	if ev.away == nil {
		ev.away = make(map[string]absence)
	}
	ev.away[string(user)] = a
	return !f.bad
}
