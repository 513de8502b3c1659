package room

import (
	"bytes"
	"encoding/binary"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// The kinds of keys that a backup of the settings has, in order. Beside the settings these are the clock with the
// level, and the retractions and purges, which a restore repeats on older history, with the shift of their epochs.
var settingsBackup = []byte{keyCut, keyPin, keyDigest, keyAudit, keyClock, keyPolicies, keyEpochShift, keySanction, keyTombstone, keySettings, keySlow, keyPurge, keyPatterns}

// isSetting reports whether a kind of key holds what people have decided. Such a key needs no room.
func isSetting(kind byte) bool {
	return bytes.IndexByte([]byte{keyAudit, keyPolicies, keySanction, keySlow, keyPatterns, keySettings, keyDigest, keyPin}, kind) >= 0
}

// EachSetting visits the pairs for a backup of the settings.
func EachSetting(r machine.Reader, visit func(key, value []byte) error) error {
	for _, kind := range settingsBackup {
		if err := scanKind(r, kind, visit); err != nil {
			return err
		}
	}
	return nil
}

// A Census counts what the stored pairs of a shard hold.
type Census struct {
	Rooms, Messages, Sanctions, Audit uint64
	DayMS                             int64 // time of day of the last entry
	LastCut                           uint64
	Decided                           *rpc.CutShard // see Shard.Decision

	// Sums of hashes, which do not depend on epochs. They can be compared within one process.
	History, Settings uint64
}

// Add checks and counts a pair.
func (c *Census) Add(key, value []byte) error {
	content, err := machine.OpenValue(key, value)
	if err != nil {
		return err
	}
	if isSetting(key[0]) {
		c.Settings += hashPair(key, content)
	}
	switch key[0] {
	case keyClock:
		if clock := new(Shard); len(key) == 1 && clock.loadClock(nil, content) {
			c.DayMS = clock.day.Of(clock.time)
		}
	case keyCut:
		if s := new(Shard); s.loadCut(nil, content) {
			c.LastCut, c.Decided = s.LastCut(), s.Decision()
		}
	case keyRoom:
		r, err := openRoom(key, value)
		if err != nil {
			return err
		}
		c.Rooms++
		c.Messages += r.head + 1 - r.first
		_, epoch := binary.Uvarint(content)
		c.History += hashPair(key, content[epoch:])
	case keyBlock, keyTombstone, keyPurge, keyComment:
		c.History += hashPair(key[min(1+8, len(key)):], content)
	case keySanction:
		c.Sanctions++
	case keyAudit:
		c.Audit++
	}
	return nil
}
