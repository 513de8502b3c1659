package outbox

import (
	"encoding/binary"

	"github.com/barrage-im/barrage/core/room/keyspace"
)

// record contains the webhook events of one entry in one room. Messages are not part of it: their blocks are stored
// anyway. Its events have this order, so that the index of each is the same for all readers.
type record struct {
	room    string
	epoch   uint64 // 0: the room does not exist
	time    int64  // the shard's time
	wallMS  int64  // wall-clock time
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
	vacatedAt int64 // when the last member left, wall-clock time

	region *regionChange // set for a change of a region; the fields about a room are then empty
	loss   *loss         // the same for a loss of events

	messages []byte // the records of its block, if they are at hand; not stored

	decision *decision // the only event, if it is set
	profiles []string  // of joined; nil if none of them has one
}

// person is a user who has joined or left.
type person struct {
	id, name string
	wallMS   int64 // wall-clock time
}

// sanctionChange is a sanction that was given or has ended.
type sanctionChange struct {
	room          string // not stored; empty: it is already part of a record
	given         bool
	user, action  string
	until         int64 // wall-clock time; 0: until it is lifted
	actor, reason string
}

func (rec *record) last() uint64 { return rec.first + uint64(rec.count) - 1 }

func (rec *record) empty() bool {
	aboutMembers := rec.occupied || rec.vacated || rec.unknown || len(rec.joined) > 0 || len(rec.left) > 0
	return !aboutMembers && rec.count == 0 && len(rec.sanctions) == 0 && rec.decision == nil
}

// The flags of a stored record.
const (
	hasOccupied = 1 << iota
	hasUnknown
	hasVacated
	hasRegion
	hasLoss
	hasDecision
	hasProfiles
)

func (rec *record) flags() (flags uint64) {
	// The order is that of the constants.
	for i, set := range [...]bool{rec.occupied, rec.unknown, rec.vacated, rec.region != nil, rec.loss != nil, rec.decision != nil, rec.profiles != nil} {
		if set {
			flags |= 1 << i
		}
	}
	return flags
}

// append encodes the record for the store.
func (rec *record) append(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, rec.epoch) // first, so that RebaseRecord finds it
	dst = keyspace.AppendText(dst, rec.room)
	for _, n := range []uint64{
		uint64(rec.time), uint64(rec.wallMS), rec.members, uint64(rec.bytes), rec.flags(), rec.first, uint64(rec.count), uint64(rec.vacatedAt),
	} {
		dst = binary.AppendUvarint(dst, n)
	}

	if c := rec.region; c != nil {
		for _, text := range []string{c.name, c.state, c.previous, c.reason} {
			dst = keyspace.AppendText(dst, text)
		}
	}
	if l := rec.loss; l != nil {
		dst = binary.AppendUvarint(keyspace.AppendText(keyspace.AppendText(dst, l.webhook), l.reason), l.references)
	}

	for _, list := range [][]person{rec.joined, rec.left} {
		dst = binary.AppendUvarint(dst, uint64(len(list)))
		for _, p := range list {
			dst = binary.AppendUvarint(keyspace.AppendText(keyspace.AppendText(dst, p.id), p.name), uint64(p.wallMS))
		}
	}

	if rec.decision != nil {
		dst = rec.decision.append(dst)
	}
	for _, profile := range rec.profiles {
		dst = keyspace.AppendText(dst, profile)
	}

	for _, c := range rec.sanctions { // up to the end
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

// decodeRecord is the inverse of record.append.
func decodeRecord(v []byte) (rec record, ok bool) {
	f := keyspace.Fields{Rest: v}
	rec.epoch = f.Uvarint()
	rec.room = f.Text()
	rec.time = int64(f.Uvarint())
	rec.wallMS = int64(f.Uvarint())
	rec.members = f.Uvarint()
	rec.bytes = int(f.Uvarint())
	flags := f.Uvarint()
	rec.occupied = flags&hasOccupied != 0
	rec.unknown = flags&hasUnknown != 0
	rec.vacated = flags&hasVacated != 0
	rec.first = f.Uvarint()
	rec.count = uint32(f.Uvarint())
	rec.vacatedAt = int64(f.Uvarint())

	if flags&hasRegion != 0 {
		rec.region = &regionChange{name: f.Text(), state: f.Text(), previous: f.Text(), reason: f.Text()}
	}
	if flags&hasLoss != 0 {
		rec.loss = &loss{webhook: f.Text(), reason: f.Text(), references: f.Uvarint()}
	}

	for _, list := range []*[]person{&rec.joined, &rec.left} {
		for n := f.Uvarint(); n > 0 && !f.Bad; n-- {
			*list = append(*list, person{id: f.Text(), name: f.Text(), wallMS: int64(f.Uvarint())})
		}
	}

	if flags&hasDecision != 0 {
		rec.decision = decodeDecision(&f)
	}
	for i := 0; flags&hasProfiles != 0 && i < len(rec.joined); i++ {
		rec.profiles = append(rec.profiles, f.Text())
	}

	for len(f.Rest) > 0 && !f.Bad {
		c := sanctionChange{given: f.Uvarint() == 1, until: int64(f.Uvarint())}
		c.user = f.Text()
		c.action = f.Text()
		c.actor = f.Text()
		c.reason = f.Text()
		rec.sanctions = append(rec.sanctions, c)
	}
	return rec, !f.Bad
}
