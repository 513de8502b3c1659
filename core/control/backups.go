package control

import (
	"encoding/binary"
	"fmt"
	"strings"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// MaxErasures bounds the recorded erasures; the oldest are deleted. They are only on disk.
const MaxErasures = 100_000

// Backups has the wall-clock times of the last good backups, in Unix milliseconds; 0: there was none.
type Backups struct{ All, Settings int64 }

// Backups returns when the last good backups were stored.
func (c *Control) Backups() Backups { return c.backups }

func (c *Control) noteBackup(actor string, in *rpc.BackupStored) *protocol.Error {
	if err := rpc.FeatureBackupRecords.Require(c.Level()); err != nil {
		return err
	}

	// Every backup includes the settings.
	c.backups.Settings = c.WallTimeMS()
	if !in.GetSettingsOnly() { // hourly backups of the settings would fill the audit log
		c.backups.All = c.backups.Settings
		c.record(actor, "backup", fmt.Sprintf("%d bytes", in.GetBytes()))
	}

	content := binary.BigEndian.AppendUint64(nil, uint64(c.backups.All))
	content = binary.BigEndian.AppendUint64(content, uint64(c.backups.Settings))
	c.put([]byte{keyBackups}, content)
	return nil
}

func (c *Control) loadBackups(content []byte) bool {
	if len(content) != 16 { // two times of 8 bytes each
		return false
	}
	c.backups = Backups{int64(binary.BigEndian.Uint64(content)), int64(binary.BigEndian.Uint64(content[8:]))}
	return true
}

func erasureKey(number uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte{keyErasure}, number)
}

func (c *Control) noteErasure(actor string, in *rpc.Erasure) *protocol.Error {
	if err := rpc.FeatureBackupRecords.Require(c.Level()); err != nil {
		return err
	}
	if in.GetUser() == "" || len(in.User) > protocol.MaxUser || len(in.Rooms) > rpc.MaxPattern {
		return protocol.Errorf(protocol.BadArgument, "an erasure needs a user of at most %d bytes, and a pattern of at most %d", protocol.MaxUser, rpc.MaxPattern)
	}

	if m := in.Request; m != nil && c.Level() >= rpc.LevelModeration {
		c.recordModeration(actor, m, strings.TrimSuffix(fmt.Sprintf("rooms %s, user %s: %s", in.Rooms, in.User, m.Reason), ": "))
	}

	c.lastErasure++
	c.putMessage(erasureKey(c.lastErasure), &rpc.Erasure{User: in.User, Rooms: in.Rooms, TimeMs: c.WallTimeMS()})
	if c.lastErasure > MaxErasures {
		c.batch.Delete(erasureKey(c.lastErasure - MaxErasures))
	}
	return nil
}

func (c *Control) loadErasure(key []byte) bool {
	if len(key) != 9 { // keyErasure and a number of 8 bytes
		return false
	}
	c.lastErasure = binary.BigEndian.Uint64(key[1:])
	return true
}
