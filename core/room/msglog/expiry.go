package msglog

import (
	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// An ExpiryCounter counts the messages that are past their retention at a time of the shard. Unlike Retained, it needs
// no store: it reads the blocks and then the rooms, in the order of a backup.
type ExpiryCounter struct {
	now         int64
	policyOf    func(room string) *rpc.Policy
	lastExpired map[string]uint64 // by the path of a room

	// The room of the previous block, and its limits.
	room   string
	limits backlog
}

// NewExpiryCounter returns a counter. policyOf returns the effective policy of a room.
func NewExpiryCounter(now int64, policyOf func(room string) *rpc.Policy) *ExpiryCounter {
	return &ExpiryCounter{now: now, policyOf: policyOf, lastExpired: map[string]uint64{}}
}

// AddBlock reads a stored block.
func (c *ExpiryCounter) AddBlock(key, value []byte) error {
	stored, err := openBlock(key, value)
	if err != nil {
		return err
	}

	epoch, name, _, _ := keyspace.ParsePath(key[1:])
	if string(name) != c.room {
		c.room = string(name)
		c.limits = backlog{}
		c.limits.extend(c.policyOf(c.room), 0, 0, c.now)
	}

	if stored.time < c.limits.time {
		c.lastExpired[keyspace.RoomPath(epoch, c.room)] = stored.last()
	}
	return nil
}

// CountRoom reads the record of a room, and returns how many messages of its history have expired.
func (c *ExpiryCounter) CountRoom(key, value []byte) (uint64, error) {
	l, err := Open(key, value)
	if err != nil {
		return 0, err
	}

	lastExpired := c.lastExpired[l.path]
	if lastExpired < l.first || rpc.KeepsForever(c.policyOf(l.name), l.name, l.kept) {
		return 0, nil
	}
	return lastExpired + 1 - l.first, nil
}
