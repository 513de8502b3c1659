package room

import (
	"encoding/binary"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/core/room/txn"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func storeClock(tx *txn.Tx, b machine.Batch) {
	key := []byte{keyspace.Clock}
	value := binary.AppendUvarint(machine.BeginValue(tx.Value), uint64(tx.Time))
	b.Set(key, machine.EndValue(key, tx.Clock.Append(value)))
}

// loadClock loads the shard's time and its offset from the wall clock. key is the stored key without its first byte.
func loadClock(tx *txn.Tx, key, content []byte) error {
	if len(key) > 0 {
		return nil // a longer key with the clock's prefix records the level, which readLevel loads
	}
	f := keyspace.Fields{Rest: content}
	tx.Time = int64(f.Uvarint())
	if f.Bad || !tx.Clock.Load(f.Rest) {
		return fmt.Errorf("stored clock: %w", ErrCorrupt)
	}
	return nil
}

// raiseLevel applies an encoded rpc.RaiseLevel command.
func raiseLevel(tx *txn.Tx, body []byte) (raised bool, _ protocol.Code) {
	in := &rpc.RaiseLevel{}
	if proto.Unmarshal(body, in) != nil {
		return false, protocol.BadCommand
	}
	if in.Level <= tx.Level {
		return false, protocol.OK
	}

	if tx.Level > 1 {
		tx.Batch.Delete(levelKey(tx.Level))
	}
	tx.Level = in.Level
	tx.Put(levelKey(tx.Level), nil)
	return true, protocol.OK
}

// checkRaise returns an error if this version does not support the raised level.
func checkRaise(body []byte) error {
	in := &rpc.RaiseLevel{}
	if proto.Unmarshal(body, in) == nil && in.GetLevel() > rpc.Level {
		return fmt.Errorf("the shard has been raised to level %d, this version supports up to %d: %w", in.Level, rpc.Level, ErrNewer)
	}
	return nil // an invalid command gets BadCommand
}

// levelKey returns the key whose presence records a level. It has the clock's prefix and an empty value on purpose:
// the first release reads it as an invalid clock, and so refuses a store that it cannot understand. It would ignore
// a key with a new prefix.
func levelKey(level uint32) []byte { return []byte{keyspace.Clock, byte(level)} }

// readLevel returns the level of a store, from the key of its record. The error is ErrNewer if this version does not
// support it.
func readLevel(store machine.Reader) (uint32, error) {
	level := uint32(1)
	err := keyspace.Scan(store, keyspace.Clock, func(key, value []byte) error {
		if len(key) == 1 {
			return nil // the clock
		}
		if _, err := machine.OpenValue(key, value); err != nil {
			return err
		}
		if len(key) != 2 {
			return fmt.Errorf("stored level %x: %w", key[1:], ErrCorrupt)
		}

		level = rpc.AsLevel(uint32(key[1]))
		return machine.CheckLevel(uint64(level))
	})
	return level, err
}
