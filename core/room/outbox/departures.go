package outbox

import (
	"encoding/binary"
	"maps"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/core/room/presence"
	"github.com/barrage-im/barrage/core/room/txn"
	"github.com/barrage-im/barrage/protocol/ops/shrink"
)

// A client that loses its connection is usually back within a second, through another edge. That is not reported to
// webhooks: a user who returns within awayMS counts as never having left, and a room that has members again within
// that time was never vacated. So a room remembers who is away, and reports it later.
const awayMS = 3000

// everybody stands for all members among the users who are away: the room was vacated. No user has an empty ID.
const everybody = ""

type absence struct {
	time, wallMS int64 // since when; the shard's time, and wall-clock time
	name         string
}

// Pending reports whether departures still have to be reported. The room must stay, and be due every second, until then.
func (r *Room) Pending() bool { return len(r.away) > 0 }

// departures changes the users who are away from one room, in memory and in the store.
type departures struct {
	*Room
	tx   *txn.Tx
	path string
}

// addMembers adds the users who have joined to a record, and remembers those who have left.
func (d departures) addMembers(c *presence.Changes, rec *record) {
	switch {
	case c.Before == 0 && rec.members > 0:
		returned := d.remove(everybody)
		rec.occupied = !returned && d.wanted&kindOccupied != 0
	case c.Before > 0 && rec.members == 0 && d.wanted&(kindOccupied|kindVacated) != 0:
		d.add(everybody, "")
	}

	if c.NamesDropped {
		d.clear()
		rec.unknown = d.wanted&kindUnknown != 0
	}

	var profiles []string
	for _, m := range c.Joined {
		returned := d.remove(m.ID)
		if !returned && d.wanted&kindJoined != 0 {
			rec.joined = append(rec.joined, person{id: m.ID, name: m.Name})
			profiles = append(profiles, m.Profile)
		}
	}
	if size := len(strings.Join(profiles, "")); size > 0 {
		rec.profiles = profiles
		rec.bytes += size
	}

	// Departures are remembered even if only joins are wanted, so that a quick return is not reported as a join.
	if d.wanted&(kindJoined|kindLeft) != 0 {
		for _, m := range c.Left {
			d.add(m.ID, m.Name)
		}
	}
}

func (d departures) add(user, name string) {
	if d.away == nil {
		d.away = make(map[string]absence)
	}
	absent := absence{d.tx.Time, d.tx.WallTimeMS(), name}
	d.away[user] = absent
	d.tx.Put(d.key(user), append(binary.AppendUvarint(keyspace.Uvarints(uint64(absent.time)), uint64(absent.wallMS)), name...))
}

// remove cancels a departure, and reports whether there was one.
func (d departures) remove(user string) bool {
	if _, ok := d.away[user]; !ok {
		return false
	}
	shrink.Delete(&d.away, &d.peak, user)
	d.tx.Batch.Delete(d.key(user))
	return true
}

// clear cancels all departures, because the room no longer knows who comes back.
func (d departures) clear() {
	if d.Pending() {
		d.away = nil
		lo := d.key(everybody)
		d.tx.Batch.DeleteRange(lo, machine.PrefixEnd(lo))
	}
}

// report adds the users who have been away for long enough.
func (d departures) report(rec *record) {
	for _, user := range slices.Sorted(maps.Keys(d.away)) {
		absent := d.away[user]
		if d.tx.Time < absent.time+awayMS {
			continue
		}

		d.remove(user)
		switch {
		case user == everybody && d.wanted&kindVacated != 0:
			rec.vacated = true
			rec.vacatedAt = absent.wallMS
		case user != everybody && d.wanted&kindLeft != 0:
			rec.left = append(rec.left, person{user, absent.name, absent.wallMS})
		}
	}
}

func (d departures) key(user string) []byte {
	return append(append([]byte{keyspace.Away}, d.path...), user...)
}

// LoadDeparture loads a stored departure, and reports whether it is valid.
func (r *Room) LoadDeparture(user, content []byte) bool {
	f := keyspace.Fields{Rest: content}
	absent := absence{time: int64(f.Uvarint()), wallMS: int64(f.Uvarint())}
	absent.name = string(f.Rest)
	if r.away == nil {
		r.away = make(map[string]absence)
	}
	r.away[string(user)] = absent
	return !f.Bad
}
