package outbox

import (
	"encoding/binary"

	"github.com/barrage-im/barrage/core/room/keyspace"
)

// record holds the webhook events of one entry in one room. Messages are not part of it: their blocks are stored
// anyway. Its events have this order, so that the index of each is the same for all readers.
type record struct {
	room    string
	epoch   uint64 // 0: the room does not exist
	time    int64  // the shard's time
	day     int64  // time of day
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
	since     int64 // when the last member left, time of day

	region *regionChange // set for a change of a region; the fields about a room are then empty
	loss   *loss         // the same for a loss of events

	decision *decision // the only event, if it is set
	profiles []string  // of joined; nil if none of them has one
}

// person is a user who has joined or left.
type person struct {
	id, name string
	day      int64 // time of day
}

// sanctionChange is a sanction that was given or has ended.
type sanctionChange struct {
	room          string // not stored; empty: it is already part of a record
	given         bool
	user, action  string
	until         int64 // time of day; 0: until it is lifted
	actor, reason string
}

func (h *record) last() uint64 { return h.first + uint64(h.count) - 1 }

func (h *record) empty() bool {
	return !h.occupied && len(h.joined) == 0 && h.count == 0 && len(h.sanctions) == 0 && len(h.left) == 0 && !h.unknown && !h.vacated && h.decision == nil
}

// append encodes h for the store.
func (h *record) append(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, h.epoch) // first, so that RebaseRecord finds it
	dst = keyspace.AppendText(dst, h.room)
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
			dst = keyspace.AppendText(dst, text)
		}
	}
	if l := h.loss; l != nil {
		dst = binary.AppendUvarint(keyspace.AppendText(keyspace.AppendText(dst, l.webhook), l.reason), l.references)
	}
	for _, list := range [][]person{h.joined, h.left} {
		dst = binary.AppendUvarint(dst, uint64(len(list)))
		for _, p := range list {
			dst = binary.AppendUvarint(keyspace.AppendText(keyspace.AppendText(dst, p.id), p.name), uint64(p.day))
		}
	}
	if h.decision != nil {
		dst = h.decision.append(dst)
	}
	for _, profile := range h.profiles {
		dst = keyspace.AppendText(dst, profile)
	}
	for _, c := range h.sanctions { // up to the end
		given := uint64(0)
		if c.given {
			given = 1
		}
		dst = binary.AppendUvarint(binary.AppendUvarint(dst, given), uint64(c.until))
		for _, text := range []string{c.user, c.action, c.actor, c.reason} {
			dst = keyspace.AppendText(dst, text)
		}
	}
	return dst
}

func decodeRecord(v []byte) (h record, ok bool) {
	f := keyspace.Fields{Rest: v}
	h.epoch, h.room = f.Uvarint(), f.Text()
	h.time, h.day, h.members, h.bytes = int64(f.Uvarint()), int64(f.Uvarint()), f.Uvarint(), int(f.Uvarint())
	flags := f.Uvarint()
	h.occupied, h.unknown, h.vacated = flags&1 != 0, flags&2 != 0, flags&4 != 0
	h.first, h.count, h.since = f.Uvarint(), uint32(f.Uvarint()), int64(f.Uvarint())
	if flags&8 != 0 {
		h.region = &regionChange{f.Text(), f.Text(), f.Text(), f.Text()}
	}
	if flags&16 != 0 {
		h.loss = &loss{f.Text(), f.Text(), f.Uvarint()}
	}
	for _, list := range []*[]person{&h.joined, &h.left} {
		for n := f.Uvarint(); n > 0 && !f.Bad; n-- {
			*list = append(*list, person{f.Text(), f.Text(), int64(f.Uvarint())})
		}
	}
	if flags&32 != 0 {
		h.decision = decodeDecision(&f)
	}
	for i := 0; flags&64 != 0 && i < len(h.joined); i++ {
		h.profiles = append(h.profiles, f.Text())
	}
	for len(f.Rest) > 0 && !f.Bad {
		c := sanctionChange{given: f.Uvarint() == 1, until: int64(f.Uvarint())}
		c.user, c.action, c.actor, c.reason = f.Text(), f.Text(), f.Text(), f.Text()
		h.sanctions = append(h.sanctions, c)
	}
	return h, !f.Bad
}
