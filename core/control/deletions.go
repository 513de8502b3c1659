package control

import (
	"encoding/binary"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// MaxDeletions bounds the recorded deletions of rooms, which are only on disk. The oldest are dropped, and a restore warns
// if its history is old enough to need them.
const MaxDeletions = 100_000

// deletionLog numbers the records from 1.
type deletionLog struct{ newest uint64 }

func deletionKey(number uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte{keyDeletion}, number)
}

func (l *deletionLog) add(c *Control, d *rpc.RoomDeletion) *protocol.Error {
	if err := rpc.FeatureDeleteRoom.Require(c.Level()); err != nil {
		return err
	}
	if d.GetRoom() == "" || max(len(d.Room), len(d.Feed.GetRoom())) > protocol.MaxRoomName || d.Feed.GetFeed() != nil {
		return protocol.Errorf(protocol.BadArgument, "a deletion needs a room name of at most %d bytes", protocol.MaxRoomName)
	}
	l.newest++
	c.putMessage(deletionKey(l.newest), d)
	if l.newest > MaxDeletions {
		c.batch.Delete(deletionKey(l.newest - MaxDeletions))
	}
	return nil
}

func (l *deletionLog) load(key []byte) bool {
	if len(key) != 9 { // keyDeletion and a number of 8 bytes
		return false
	}
	l.newest = binary.BigEndian.Uint64(key[1:])
	return true
}

// Deletions are the records of deleted rooms in one copy of control.
type Deletions struct {
	Records []*rpc.RoomDeletion // the oldest first
	Dropped bool                // there were older ones
}
