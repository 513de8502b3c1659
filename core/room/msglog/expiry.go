package msglog

import (
	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// An ExpiryCounter counts the messages in a backup that will be older than their retention at a given shard time.
// Call AddBlock for all blocks of messages first, and then CountRoom for each room. A backup has them in that order.
type ExpiryCounter struct {
	now         int64
	policyOf    func(room string) *rpc.Policy
	lastExpired map[string]uint64 // the seq of the newest expired message, by keyspace.RoomPath

	// The blocks of a room are adjacent, so its policy is looked up only once.
	room       string // the room of the previous block
	cutoffTime int64  // its blocks from before this time have expired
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
		c.cutoffTime = max(c.now-int64(c.policyOf(c.room).RetainAgeMs), 0)
	}

	if stored.time < c.cutoffTime {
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
