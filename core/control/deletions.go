package control

import (
	"bytes"
	"encoding/binary"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// MaxDeletions bounds the recorded deletions of rooms, which are only on disk. The oldest are dropped, and a restore warns
// if its history is old enough to need them. Clearings have a log of their own with the same limit, so that moderators
// cannot push deletions out.
const MaxDeletions = 100_000

// The keys of each log begin with its prefix.
const (
	deletionPrefix = string(keyDeletion)
	clearingPrefix = string(keyLater) + "c"
)

// deletionLogs has the number of the newest record in each log. They are numbered from 1.
type deletionLogs struct{ newestDeletion, newestClearing uint64 }

func deletionKey(prefix string, number uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte(prefix), number)
}

// numberOf returns the number in a key, or 0 if that is not one of the log with this prefix.
func numberOf(key []byte, prefix string) uint64 {
	number, ok := bytes.CutPrefix(key, []byte(prefix))
	if !ok || len(number) != 8 {
		return 0
	}
	return binary.BigEndian.Uint64(number)
}

func (l *deletionLogs) add(c *Control, d *rpc.RoomDeletion) *protocol.Error {
	feature := rpc.FeatureDeleteRoom
	prefix := deletionPrefix
	newest := &l.newestDeletion
	if d.GetCleared() {
		feature = rpc.ActionFeature(protocol.Clear)
		prefix = clearingPrefix
		newest = &l.newestClearing
	}

	if err := feature.Require(c.Level()); err != nil {
		return err
	}
	if d.GetRoom() == "" || max(len(d.Room), len(d.Feed.GetRoom())) > protocol.MaxRoomName || d.Feed.GetFeed() != nil {
		return protocol.Errorf(protocol.BadArgument, "a deletion needs a room name of at most %d bytes", protocol.MaxRoomName)
	}

	*newest++
	c.putMessage(deletionKey(prefix, *newest), d)
	if *newest > MaxDeletions {
		c.batch.Delete(deletionKey(prefix, *newest-MaxDeletions))
	}
	return nil
}

func (l *deletionLogs) load(key []byte) bool {
	deletion := numberOf(key, deletionPrefix)
	clearing := numberOf(key, clearingPrefix)
	l.newestDeletion = max(l.newestDeletion, deletion)
	l.newestClearing = max(l.newestClearing, clearing)
	return deletion != 0 || clearing != 0
}

// Deletions are the records of deleted and cleared rooms in one copy of control.
type Deletions struct {
	Records []*rpc.RoomDeletion // the deletions and then the clearings, each with the oldest first
	Dropped bool                // there were older ones
	SinceMS int64               // with Dropped: the wall-clock time from which on none is missing
}

// add takes a stored record. They must come in the order of their keys.
func (d *Deletions) add(key, content []byte) error {
	record := &rpc.RoomDeletion{}
	if err := proto.Unmarshal(content, record); err != nil {
		return err
	}

	// If the first stored record of a log has a number above 1, older ones were dropped.
	beginsLog := len(d.Records) == 0 || d.Records[len(d.Records)-1].Cleared != record.Cleared
	if beginsLog && max(numberOf(key, deletionPrefix), numberOf(key, clearingPrefix)) > 1 {
		d.Dropped = true
		d.SinceMS = max(d.SinceMS, record.TimeMs)
	}

	d.Records = append(d.Records, record)
	return nil
}
