package review

import (
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// FinishSplit divides the totals between the two shards of a split. divided has the items that stay in the parent.
func (q *Queues) FinishSplit(divided machine.Reader, parent, child machine.Batch) (err error) {
	if q.totals.number == 0 {
		return nil
	}

	// Only the byte count is divided. The time of the next expiry may then be too early in one shard, which Expire corrects.
	kept, moved := q.totals, q.totals
	if q.totals.bytes > 0 {
		if kept.bytes, err = StoredBytes(divided); err != nil {
			return err
		}
	}
	moved.bytes -= kept.bytes

	keyspace.Put(parent, countsKey(""), kept.encode())
	keyspace.Put(child, countsKey(""), moved.encode())
	return nil
}

// Bytes returns the size of the items that have their text.
func (q *Queues) Bytes() uint64 { return q.totals.bytes }

// StoredBytes computes Queues.Bytes from a store.
func StoredBytes(r machine.Reader) (uint64, error) {
	var s StreamSplit
	err := keyspace.Scan(r, keyspace.Item, func(key, value []byte) error {
		content, err := machine.OpenValue(key, value)
		if err == nil {
			_, err = s.Add(key, content)
		}
		return err
	})
	return s.bytes, err
}

// A StreamSplit recomputes the totals for one of the two shards of a split, from a stream of that shard's key-value entries.
type StreamSplit struct {
	totals *totals
	bytes  uint64
}

// Add counts one key-value entry of any kind. It returns true for the entry with the old totals, which the caller must
// replace with the result of Finish.
func (s *StreamSplit) Add(key, content []byte) (replaced bool, _ error) {
	switch {
	case key[0] == keyspace.Queue && len(key) == 1: // the totals are stored under the empty room name
		t, _ := decodeTotals(content)
		s.totals = &t
		return true, nil
	case key[0] == keyspace.Item:
		stored := &rpc.StoredReview{}
		if err := keyspace.Decode(key, content, stored); err != nil {
			return false, err
		}
		if stored.TextUntil != 0 { // the item still has its text
			s.bytes += uint64(proto.Size(stored))
		}
	}
	return false, nil
}

// Finish returns the entry to add at the end. key is nil if there is none.
func (s *StreamSplit) Finish() (key, content []byte) {
	if s.totals == nil {
		return nil, nil
	}
	s.totals.bytes = s.bytes
	return countsKey(""), s.totals.encode()
}
