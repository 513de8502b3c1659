package lanes

import (
	"encoding/binary"
	"fmt"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room/keyspace"
)

// DeferredBytes returns roughly how much WriteDeferred would write.
func (t *Table) DeferredBytes() int {
	const laneBytes = 64
	return laneBytes * len(t.dirty)
}

// WriteDeferred stores the lanes that have changed.
func (t *Table) WriteDeferred(b machine.Batch) {
	for _, l := range t.dirty {
		if t.byEdge[l.edge] == l {
			t.storeLane(b, l)
		}
	}
	clear(t.dirty)
	t.dirty = t.dirty[:0]
}

func (t *Table) storeLane(b machine.Batch, l *Lane) {
	k := append(t.tx.Key[:0], keyspace.Lane)
	k = binary.BigEndian.AppendUint64(k, l.edge)

	v := keyspace.AppendText(keyspace.AppendText(machine.BeginValue(t.tx.Value), l.name), l.region)
	for _, n := range []uint64{uint64(l.ttl), uint64(l.leaseEnd), l.generation, l.nextOrdinal} {
		v = binary.AppendUvarint(v, n)
	}

	b.Set(k, machine.EndValue(k, v))
	t.tx.Key, t.tx.Value = k, v
	l.dirty = false
}

// Load loads a stored lane, and reports whether it is valid.
func (t *Table) Load(k, v []byte) bool {
	if len(k) != 8 {
		return false
	}

	f := keyspace.Fields{Rest: v}
	l := &Lane{edge: binary.BigEndian.Uint64(k), rooms: make(map[string]struct{})}
	l.name = f.Text()
	l.region = f.Text()
	l.ttl = int64(f.Uvarint())
	l.leaseEnd = int64(f.Uvarint())
	l.generation = f.Uvarint()
	l.nextOrdinal = f.Uvarint()

	t.byEdge[l.edge] = l
	t.nextLeaseEnd = min(t.nextLeaseEnd, l.leaseEnd)
	return !f.Bad
}

// LoadSuspended is Load for what Suspend has stored.
func (t *Table) LoadSuspended(k, _ []byte) bool {
	if len(k) < 8 {
		return false
	}
	l := t.byEdge[binary.BigEndian.Uint64(k)]
	if l == nil {
		return false
	}

	if l.suspended == nil {
		l.suspended = make(map[string]struct{})
	}
	l.suspended[string(k[8:])] = struct{}{}
	return true
}

// CheckInvariants is for tests. present reports whether a room has sessions on an edge.
func (t *Table) CheckInvariants(present func(room string, edge uint64) bool) error {
	for _, l := range t.byEdge {
		validOrdinal := l.nextOrdinal >= 2 || l.nextOrdinal == ended
		if l.edge == 0 || !validOrdinal || l.leaseEnd < t.nextLeaseEnd || len(l.suspended) > t.SuspendLimit || l.dirty {
			return fmt.Errorf("lane %d: %+v", l.edge, l)
		}
		for room := range l.rooms {
			if !present(room, l.edge) {
				return fmt.Errorf("lane %d has room %s, but the room does not have the lane", l.edge, room)
			}
		}
	}
	return nil
}
