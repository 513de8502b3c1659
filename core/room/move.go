package room

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// move converts a stored pair for a log whose indexes are shifted by the given amount, modulo 2^64. Epochs of rooms
// are log indexes, so they change too. Numbers of events start at a log index, and must not repeat either.
func move(key, value []byte, by uint64) (k, v []byte, err error) {
	content, err := machine.OpenValue(key, value)
	if err != nil {
		return nil, nil, err
	}
	k = bytes.Clone(key)
	switch k[0] { // every key begins with its kind
	case keyRoom:
		epoch, n := binary.Uvarint(content)
		if n <= 0 {
			return nil, nil, fmt.Errorf("stored room %q: %w", key[1:], ErrCorrupt)
		}
		content = append(uvarint(epoch+by), content[n:]...)
	case keyNumbers, keyCursors:
		f := fields{b: content}
		content = nil
		if k[0] == keyNumbers {
			content = uvarint(f.uvarint())
		}
		for range rpc.EventQueues {
			content = binary.AppendUvarint(content, f.uvarint()+by)
		}
		if f.bad {
			return nil, nil, fmt.Errorf("stored numbers of events %q: %w", key, ErrCorrupt)
		}
		content = append(content, f.b...)
	case keyOrigins:
		all, err := decodeOrigins(content)
		if err != nil {
			return nil, nil, err
		}
		for i := range all {
			for q := range all[i].next {
				all[i].next[q] += by
			}
		}
		content = all.encode()
	case keyReacted:
		f := fields{b: content}
		content = binary.AppendUvarint(uvarint(f.uvarint()), f.uvarint()+by)
	case keyEvent:
		epoch, n := binary.Uvarint(content)
		if n <= 0 || len(k) != 10 {
			return nil, nil, fmt.Errorf("stored event %x: %w", key, ErrCorrupt)
		}
		if epoch != 0 {
			content = append(uvarint(epoch+by), content[n:]...)
		}
		binary.BigEndian.PutUint64(k[2:], binary.BigEndian.Uint64(k[2:])+by)
	case keyBlock, keyEdge, keyUser, keyTombstone, keyPurge, keyAway, keyComment:
		epoch, _, _, ok := cutRoomKey(k[1:])
		if !ok {
			return nil, nil, fmt.Errorf("stored key %x: %w", key, ErrCorrupt)
		}
		binary.BigEndian.PutUint64(k[1:], epoch+by)
	}
	return k, machine.EndValue(k, append(machine.BeginValue(nil), content...)), nil
}

// The id of an event contains the number of its reference. A restore shifts all numbers, because the old cluster may
// have used the next ones. The events that it carries over must keep their ids, or receivers would handle them twice.

// shifts has one element for each restore whose references may still be stored, the oldest first.
type shifts []shift

// A shift says that the numbers below next are higher than they were when their references were stored.
type shift struct {
	by   uint64
	next [rpc.EventQueues]uint64
}

// original returns the number with which a reference was first stored.
func (all shifts) original(queue int, number uint64) uint64 {
	for _, s := range all {
		if number < s.next[queue] {
			return number - s.by
		}
	}
	return number
}

// encodeAfter returns the stored form after a further restore, which has already moved the outbox.
func (all shifts) encodeAfter(by uint64, o *outbox) (content []byte) {
	newest := shift{}
	for q := range o.queues {
		newest.next[q] = o.queues[q].next() - by
	}
	for _, s := range append(all, newest) {
		encoded, needed := uvarint(s.by+by), false
		for q, next := range s.next {
			encoded = binary.AppendUvarint(encoded, next+by)
			needed = needed || next+by > o.queues[q].first
		}
		if needed {
			content = append(content, encoded...)
		}
	}
	return content
}

func readShifts(r machine.Reader) (all shifts, _ *protocol.Error) {
	key := []byte{keyShifts}
	value, ok, err := r.Get(key)
	if err != nil {
		return nil, protocol.Errorf(protocol.Unavailable, "read events: %v", err)
	}
	if !ok {
		return nil, nil
	}
	content, err := machine.OpenValue(key, value)
	f := fields{b: content}
	for len(f.b) > 0 {
		s := shift{by: f.uvarint()}
		for q := range s.next {
			s.next[q] = f.uvarint()
		}
		all = append(all, s)
	}
	if err != nil || f.bad {
		return nil, protocol.Errorf(protocol.Corrupt, "the earlier numbers of events cannot be read from this replica")
	}
	return all, nil
}
