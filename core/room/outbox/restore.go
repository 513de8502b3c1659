package outbox

import (
	"encoding/binary"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// The id of an event contains the number of its record. A restore shifts all numbers, because the old cluster may
// have used the next ones. The events that it carries over must keep their ids, or receivers would handle them twice.

// shifts has one element for each restore whose records may still be stored, the oldest first.
type shifts []shift

// A shift records one restore. In queue q, the records numbered below next[q] existed before it. Subtracting offset from
// such a number gives the number with which the record was first stored.
type shift struct {
	offset uint64
	next   [rpc.EventQueues]uint64
}

// original returns the number with which a record was first stored.
func (all shifts) original(queue int, number uint64) uint64 {
	for _, sh := range all {
		if number < sh.next[queue] {
			return number - sh.offset
		}
	}
	return number
}

// encodeAfter encodes the shifts as they are after a new restore, which has already added offset to all numbers in o.
func (all shifts) encodeAfter(offset uint64, o *Outbox) (content []byte) {
	// Describe the new restore in the old numbers, so that the loop below can add the offset to all shifts alike.
	newest := shift{}
	for q := range o.queues {
		newest.next[q] = o.queues[q].next() - offset
	}

	// A shift is needed only while a queue still has a record from before it.
	for _, sh := range append(all, newest) {
		encoded := keyspace.Uvarints(sh.offset + offset)
		needed := false
		for q, next := range sh.next {
			encoded = binary.AppendUvarint(encoded, next+offset)
			needed = needed || next+offset > o.queues[q].first
		}
		if needed {
			content = append(content, encoded...)
		}
	}
	return content
}

func readShifts(r machine.Reader) (all shifts, _ *protocol.Error) {
	key := []byte{keyspace.Shifts}
	value, ok, err := r.Get(key)
	if err != nil {
		return nil, protocol.Errorf(protocol.Unavailable, "read events: %v", err)
	}
	if !ok {
		return nil, nil
	}

	content, err := machine.OpenValue(key, value)
	f := keyspace.Fields{Rest: content}
	for len(f.Rest) > 0 {
		sh := shift{offset: f.Uvarint()}
		for q := range sh.next {
			sh.next[q] = f.Uvarint()
		}
		all = append(all, sh)
	}
	if err != nil || f.Bad {
		return nil, protocol.Errorf(protocol.Corrupt, "the earlier numbers of events cannot be read from this replica")
	}
	return all, nil
}

// StoreShift records that a restore has shifted all numbers of the loaded outbox.
func (o *Outbox) StoreShift(offset uint64) error {
	if !o.enabled {
		return nil
	}
	earlier, err := readShifts(o.tx.Store)
	if err != nil {
		return err
	}
	o.tx.Put([]byte{keyspace.Shifts}, earlier.encodeAfter(offset, o))
	return nil
}

// RebaseNumbers shifts the stored numbers of the queues.
func RebaseNumbers(key, content []byte, offset uint64) ([]byte, bool) {
	f := keyspace.Fields{Rest: content}
	lastLossAt := f.Uvarint()
	// The rest begins with one number for each queue, just like a webhook's cursors.
	rest, ok := RebaseCursors(key, f.Rest, offset)
	return append(keyspace.Uvarints(lastLossAt), rest...), ok
}

// RebaseCursors shifts the stored cursors of a webhook.
func RebaseCursors(_, content []byte, offset uint64) (shifted []byte, ok bool) {
	f := keyspace.Fields{Rest: content}
	for range rpc.EventQueues {
		shifted = binary.AppendUvarint(shifted, f.Uvarint()+offset)
	}
	return append(shifted, f.Rest...), !f.Bad
}

// RebaseOrigins shifts the stored origins.
func RebaseOrigins(_, content []byte, offset uint64) ([]byte, bool) {
	all, err := decodeOrigins(content)
	for i := range all {
		for q := range all[i].next {
			all[i].next[q] += offset
		}
	}
	return all.encode(), err == nil
}

// RebaseRecord shifts the epoch in a stored record, and the number in its key, which lacks its first byte.
func RebaseRecord(key, content []byte, offset uint64) ([]byte, bool) {
	epoch, n := binary.Uvarint(content)
	if n <= 0 || len(key) != 9 {
		return nil, false
	}

	if epoch != 0 {
		content = append(keyspace.Uvarints(epoch+offset), content[n:]...)
	}
	binary.BigEndian.PutUint64(key[1:], binary.BigEndian.Uint64(key[1:])+offset)
	return content, true
}
