package room

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Move converts a stored pair for a log whose indexes are shifted by the given amount, modulo 2^64. Epochs of rooms
// are log indexes, so they change too. Numbers of events start at a log index, and must not repeat either.
func Move(key, value []byte, by uint64) (k, v []byte, err error) {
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
	case keyBlock, keyEdge, keyUser, keyTombstone, keyPurge, keyAway:
		epoch, _, _, ok := cutRoomKey(k[1:])
		if !ok {
			return nil, nil, fmt.Errorf("stored key %x: %w", key, ErrCorrupt)
		}
		binary.BigEndian.PutUint64(k[1:], epoch+by)
	}
	return k, machine.EndValue(k, append(machine.BeginValue(nil), content...)), nil
}
