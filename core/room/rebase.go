package room

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room/keyspace"
)

// rebase converts a key-value entry for a log whose indexes are shifted by the given amount, modulo 2^64. Epochs of rooms
// are log indexes, so they change too. Numbers of events start at a log index, and must not repeat either.
func rebase(key, value []byte, by uint64) (k, v []byte, err error) {
	content, err := machine.OpenValue(key, value)
	if err != nil {
		return nil, nil, err
	}
	k = bytes.Clone(key)
	content, ok := kindOf[k[0]].rebase(k[1:], content, by)
	if !ok {
		return nil, nil, fmt.Errorf("stored record %q: %w", key, ErrCorrupt)
	}
	return k, machine.EndValue(k, append(machine.BeginValue(nil), content...)), nil
}

// A rebaseFunc returns the shifted content, and whether the input was valid. It changes the key in place, which lacks its
// first byte.
type rebaseFunc func(key, content []byte, by uint64) ([]byte, bool)

// unchanged is for a kind that contains no log index.
func unchanged(_, content []byte, _ uint64) ([]byte, bool) { return content, true }

// rebasePath shifts the epoch in a key that begins with a room key.
func rebasePath(key, content []byte, by uint64) ([]byte, bool) {
	epoch, _, _, ok := keyspace.ParsePath(key)
	if ok {
		binary.BigEndian.PutUint64(key, epoch+by)
	}
	return content, ok
}
