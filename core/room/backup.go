package room

import (
	"encoding/binary"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/core/room/msglog"
	"github.com/barrage-im/barrage/core/room/txn"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// EachSetting visits the key-value entries for a backup of the settings.
func EachSetting(r machine.Reader, visit func(key, value []byte) error) error {
	for _, kind := range inSettingsBackup.prefixes() {
		if err := keyspace.Scan(r, kind, visit); err != nil {
			return err
		}
	}
	return nil
}

// Counts sums up what the stored key-value entries of a shard contain.
type Counts struct {
	Rooms, Messages, Sanctions, Audit uint64
	WallMS                            int64 // wall-clock time of the last entry
	WallClock                         machine.WallClock
	Policies                          *rpc.Policies // nil: none were set
	LastSplit                         uint64
	Decided                           *rpc.CutShard // see Shard.Decision

	// History and Settings are checksums with which a restore compares its result to its source. They leave out epochs,
	// because a restore changes those. They are comparable only within one process.
	History, Settings uint64
}

// Add checks and counts a key-value entry.
func (c *Counts) Add(key, value []byte) error {
	content, err := machine.OpenValue(key, value)
	if err != nil {
		return err
	}

	if history.has(key) {
		// The key's kind and epoch are left out.
		c.History += keyspace.Hash(key[min(1+8, len(key)):], content)
	}
	if setting.has(key) {
		c.Settings += keyspace.Hash(key, content)
	}

	switch key[0] {
	case keyspace.Clock:
		var tx txn.Tx
		if len(key) == 1 && loadClock(&tx, nil, content) == nil {
			c.WallMS = tx.WallTimeMS()
			c.WallClock = tx.Clock
		}
	case keyspace.Policies:
		c.Policies = &rpc.Policies{}
		return proto.Unmarshal(content, c.Policies)
	case keyspace.Split:
		var rs splitter
		if rs.load(nil, content) {
			c.LastSplit = rs.lastID
			c.Decided = rs.decided
		}
	case keyspace.Room:
		l, err := msglog.Open(key, value)
		if err != nil {
			return err
		}
		c.Rooms++
		c.Messages += l.Head() + 1 - l.First()
		// The record begins with the epoch, which is left out of the hash.
		_, epochLen := binary.Uvarint(content)
		c.History += keyspace.Hash(key, content[epochLen:])
	case keyspace.Sanction:
		c.Sanctions++
	case keyspace.Audit:
		c.Audit++
	}
	return nil
}
