package room

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room/keyspace"
)

// rebase converts a key and its value from a backup for use in a restored shard, whose Raft log has different indexes.
// Room epochs and event numbers are derived from log indexes, so shift is added to them: with a shift of 100, epoch 7
// becomes 107. The addition wraps around, so a shift can also lower them.
func rebase(key, value []byte, shift uint64) (newKey, newValue []byte, err error) {
	content, err := machine.OpenValue(key, value)
	if err != nil {
		return nil, nil, err
	}
	newKey = bytes.Clone(key)
	// The first byte of a key is the kind of record, and each kind has its own rebaseFunc.
	content, ok := kindOf[newKey[0]].rebase(newKey[1:], content, shift)
	if !ok {
		return nil, nil, fmt.Errorf("stored record %q: %w", key, ErrCorrupt)
	}
	return newKey, machine.EndValue(newKey, append(machine.BeginValue(nil), content...)), nil
}

// A rebaseFunc adds shift to the log indexes in one kind of record. It receives the key without its kind byte, and
// changes it in place. It returns the new content of the value, and false if the record is corrupt.
type rebaseFunc func(key, content []byte, shift uint64) ([]byte, bool)

// unchanged is the rebaseFunc for records that contain no log index.
func unchanged(_, content []byte, _ uint64) ([]byte, bool) { return content, true }

// rebasePath is the rebaseFunc for records whose only log index is the room's epoch, in the first 8 bytes of the key.
func rebasePath(key, content []byte, shift uint64) ([]byte, bool) {
	epoch, _, _, ok := keyspace.ParsePath(key)
	if ok {
		binary.BigEndian.PutUint64(key, epoch+shift)
	}
	return content, ok
}
