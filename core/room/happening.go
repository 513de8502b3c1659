package room

import (
	"encoding/binary"
	"maps"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// happening holds the webhook events of one entry in one room. Messages are not part of it: their blocks are stored
// anyway. Its events have this order, so that the index of each is the same for all readers.
type happening struct {
	room    string
	epoch   uint64 // 0: the room does not exist
	time    int64  // the shard's time
	day     int64  // as people see it
	members uint64
	bytes   int // counted by the outbox

	occupied  bool
	joined    []person
	first     uint64 // seq of the first message
	count     uint32 // of messages
	sanctions []sanctionChange
	left      []person
	unknown   bool // the names of the members are unknown from here on
	vacated   bool
	since     int64 // when the last member left, as people see it

	region *regionChange // set for a change of a region; the fields about a room are then empty
	loss   *loss         // the same for a loss of events

	decision *decision // the only event, if it is set
	profiles []string  // of joined; nil if none of them has one
}

// person is a user who has joined or left.
type person struct {
	id, name string
	day      int64 // when, as people see it
}

// sanctionChange is a sanction that was given or has ended.
type sanctionChange struct {
	room          string // not stored; empty: it is already part of a happening
	given         bool
	user, action  string
	until         int64 // as people see it; 0: until it is lifted
	actor, reason string
}

func (h *happening) last() uint64 { return h.first + uint64(h.count) - 1 }

func (h *happening) empty() bool {
	return !h.occupied && len(h.joined) == 0 && h.count == 0 && len(h.sanctions) == 0 && len(h.left) == 0 && !h.unknown && !h.vacated && h.decision == nil
}

// noteSanction records a sanction that was given or has ended. actor and reason say who did it and why.
func (s *Shard) noteSanction(room string, x *rpc.Sanction, given bool, actor, reason string) {
	if s.outbox.active() && x.Action != rpc.ActionOut {
		s.sanctionChanges = append(s.sanctionChanges, sanctionChange{
			room: room, given: given, user: x.User, action: x.Action, until: x.UntilMs, actor: actor, reason: reason,
		})
	}
}

// noteEvents stores a reference if webhooks want to know what this entry has changed in a room.
func (s *Shard) noteEvents(r *room) {
	wanted := s.outbox.wantedOf(r)
	if wanted == 0 && len(r.events.away) == 0 {
		return
	}
	e := &r.entry
	h := happening{room: r.name, epoch: r.epoch, members: r.members}
	if e.count > 0 && (wanted&(kindPublished|kindHeld) != 0 || wanted&(kindRetracted|kindPurged) != 0 && e.retractions != nil) {
		h.first, h.count, h.bytes = r.head+1-uint64(e.count), e.count, int(e.bytes)
	}
	s.noteMembers(r, wanted, &h)
	if e.moderation != nil {
		s.takeSanctions(wanted, &h)
	}
	s.happened(&h, r)
}

// noteNames does the same for changed sanctions of rooms that do not exist.
func (s *Shard) noteNames() {
	for i := range s.sanctionChanges {
		if name := s.sanctionChanges[i].room; name != "" {
			h := happening{room: name}
			s.takeSanctions(s.outbox.kindsOf(name), &h)
			s.happened(&h, nil)
		}
	}
	clear(s.sanctionChanges)
	s.sanctionChanges = s.sanctionChanges[:0]
}

func (s *Shard) happened(h *happening, r *room) {
	if !h.empty() {
		h.time, h.day = s.time, s.day.Of(s.time)
		h.bytes += referenceBytes * (1 + len(h.joined) + len(h.left) + len(h.sanctions))
		s.refer(h, r)
	}
}

func (s *Shard) takeSanctions(wanted kinds, h *happening) {
	for i := range s.sanctionChanges {
		c := &s.sanctionChanges[i]
		if c.room != h.room {
			continue
		}
		if c.given && wanted&kindGiven != 0 || !c.given && wanted&kindEnded != 0 {
			h.sanctions = append(h.sanctions, *c)
		}
		c.room = ""
	}
}

// noteMembers adds the users who have joined and left. Departures are reported later: see away.go.
func (s *Shard) noteMembers(r *room, wanted kinds, h *happening) {
	e := &r.entry
	switch {
	case e.members == 0 && r.members > 0 && !s.cameBack(r, everybody):
		h.occupied = wanted&kindOccupied != 0
	case e.members > 0 && r.members == 0 && wanted&(kindOccupied|kindVacated) != 0:
		s.leaves(r, everybody, "")
	}
	if e.unnamed {
		s.forgetAway(r)
		h.unknown = wanted&kindUnknown != 0
	}
	var changed, profiles []string
	if len(e.was) > 0 { // usually, there are only messages
		changed = slices.Sorted(maps.Keys(e.was))
	}
	for _, id := range changed {
		was, now := e.was[id], r.users[id]
		switch {
		case was == 0 && now != nil && !s.cameBack(r, id) && wanted&kindJoined != 0:
			h.joined = append(h.joined, person{id: id, name: now.byEdge[0].name})
			profiles = append(profiles, now.byEdge[0].profile)
		case was > 0 && now == nil && wanted&(kindJoined|kindLeft) != 0:
			s.leaves(r, id, e.names[id])
		}
	}
	if slices.ContainsFunc(profiles, func(p string) bool { return p != "" }) {
		h.profiles = profiles
		h.bytes += len(strings.Join(profiles, ""))
	}
	if len(r.events.away) > 0 && s.time >= r.due {
		s.reportAway(r, wanted, h)
	}
}

// nameOf remembers the display name of a user who has left.
func (e *roomEntry) nameOf(user, name string) {
	if e.names == nil {
		e.names = make(map[string]string)
	}
	e.names[user] = name
}

// append encodes h for the store.
func (h *happening) append(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, h.epoch) // first, so that move finds it
	dst = appendText(dst, h.room)
	flags := uint64(0)
	if h.occupied {
		flags |= 1
	}
	if h.unknown {
		flags |= 2
	}
	if h.vacated {
		flags |= 4
	}
	if h.region != nil {
		flags |= 8
	}
	if h.loss != nil {
		flags |= 16
	}
	if h.decision != nil {
		flags |= 32
	}
	if h.profiles != nil {
		flags |= 64
	}
	for _, n := range []uint64{
		uint64(h.time), uint64(h.day), h.members, uint64(h.bytes), flags, h.first, uint64(h.count), uint64(h.since),
	} {
		dst = binary.AppendUvarint(dst, n)
	}
	if c := h.region; c != nil {
		for _, text := range []string{c.name, c.state, c.previous, c.reason} {
			dst = appendText(dst, text)
		}
	}
	if l := h.loss; l != nil {
		dst = binary.AppendUvarint(appendText(appendText(dst, l.webhook), l.reason), l.references)
	}
	for _, list := range [][]person{h.joined, h.left} {
		dst = binary.AppendUvarint(dst, uint64(len(list)))
		for _, p := range list {
			dst = binary.AppendUvarint(appendText(appendText(dst, p.id), p.name), uint64(p.day))
		}
	}
	if h.decision != nil {
		dst = h.decision.append(dst)
	}
	for _, profile := range h.profiles {
		dst = appendText(dst, profile)
	}
	for _, c := range h.sanctions { // up to the end
		given := uint64(0)
		if c.given {
			given = 1
		}
		dst = binary.AppendUvarint(binary.AppendUvarint(dst, given), uint64(c.until))
		for _, text := range []string{c.user, c.action, c.actor, c.reason} {
			dst = appendText(dst, text)
		}
	}
	return dst
}

func decodeHappening(v []byte) (h happening, ok bool) {
	f := fields{b: v}
	h.epoch, h.room = f.uvarint(), f.text()
	h.time, h.day, h.members, h.bytes = int64(f.uvarint()), int64(f.uvarint()), f.uvarint(), int(f.uvarint())
	flags := f.uvarint()
	h.occupied, h.unknown, h.vacated = flags&1 != 0, flags&2 != 0, flags&4 != 0
	h.first, h.count, h.since = f.uvarint(), uint32(f.uvarint()), int64(f.uvarint())
	if flags&8 != 0 {
		h.region = &regionChange{f.text(), f.text(), f.text(), f.text()}
	}
	if flags&16 != 0 {
		h.loss = &loss{f.text(), f.text(), f.uvarint()}
	}
	for _, list := range []*[]person{&h.joined, &h.left} {
		for n := f.uvarint(); n > 0 && !f.bad; n-- {
			*list = append(*list, person{f.text(), f.text(), int64(f.uvarint())})
		}
	}
	if flags&32 != 0 {
		h.decision = decodeDecision(&f)
	}
	for i := 0; flags&64 != 0 && i < len(h.joined); i++ {
		h.profiles = append(h.profiles, f.text())
	}
	for len(f.b) > 0 && !f.bad {
		c := sanctionChange{given: f.uvarint() == 1, until: int64(f.uvarint())}
		c.user, c.action, c.actor, c.reason = f.text(), f.text(), f.text(), f.text()
		h.sanctions = append(h.sanctions, c)
	}
	return h, !f.bad
}
