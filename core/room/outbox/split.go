package outbox

import (
	"encoding/binary"
	"fmt"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// SplitRecord gives a record to the shard that gets its room. The other shard gets an empty placeholder, because the
// numbers of a queue must have no gaps. Events that are about no room stay with the parent.
func SplitRecord(split *rpc.Cut, key, value, content []byte) (parent, child []byte, err error) {
	rec, ok := decodeRecord(content)
	if !ok {
		return nil, nil, fmt.Errorf("stored event %x: %w", key, machine.ErrCorrupt)
	}

	placeholder := record{time: rec.time, wallMS: rec.wallMS, bytes: recordOverhead}
	blank := machine.EndValue(key, placeholder.append(machine.BeginValue(nil)))
	if rec.room != "" && split.Moves(rec.room) {
		return blank, value, nil
	}
	return value, blank, nil
}

// FinishSplit records in the new shard which shards first stored its inherited records, so that their events keep their
// ids.
func (o *Outbox) FinishSplit(divided machine.Reader, child machine.Batch) error {
	if !o.enabled {
		return nil
	}
	earlier, err := readOrigins(divided)
	if err == nil {
		keyspace.Put(child, []byte{keyspace.Origins}, earlier.after(o.tx.Shard, o).encode())
	}
	return err
}

// A StreamSplit computes the origins for one of the two shards of a split, from a stream of that shard's key-value
// entries. A restore uses it in place of FinishSplit, because it has no loaded Outbox.
type StreamSplit struct {
	Parent  uint32
	IsChild bool

	origins   origins
	hasEvents bool
	next      [rpc.EventQueues]uint64
}

// Add looks at an entry of any kind, and reports whether Finish replaces it.
func (s *StreamSplit) Add(key, content []byte) (replaced bool, err error) {
	switch {
	case key[0] == keyspace.Origins:
		s.origins, err = decodeOrigins(content)
		return true, err
	case key[0] == keyspace.Numbers:
		// This key comes before the events. An empty queue needs its number too, because a restore shifts it.
		first, _, _, ok := decodeNumbers(content)
		if !ok {
			return false, fmt.Errorf("stored numbers of events: %w", machine.ErrCorrupt)
		}
		s.next = first
	case key[0] == keyspace.Event && len(key) == 10 && key[1] < rpc.EventQueues:
		// The key has the kind (1 byte), the queue (1) and the record's number (8).
		s.hasEvents = true
		s.next[key[1]] = binary.BigEndian.Uint64(key[2:]) + 1
	}
	return false, nil
}

// Finish returns the entry to add at the end. key is nil if there is none.
func (s *StreamSplit) Finish() (key, content []byte) {
	if s.IsChild && s.hasEvents {
		s.origins = append(s.origins, origin{s.Parent, s.next})
	}
	if len(s.origins) == 0 {
		return nil, nil
	}
	return []byte{keyspace.Origins}, s.origins.encode()
}

// The id of an event contains the shard that has stored its record. An inherited event must keep its id, or
// receivers would handle it twice.

// origins has one element for each ancestor whose records may still be stored, the oldest first.
type origins []origin

// An origin says that the records below next were stored by a shard, or by an older one.
type origin struct {
	shard uint32
	next  [rpc.EventQueues]uint64
}

// shardOf returns the shard that first stored a record: an ancestor, or else currentShard.
func (all origins) shardOf(currentShard uint32, queue int, number uint64) uint32 {
	for _, o := range all {
		if number < o.next[queue] {
			return o.shard
		}
	}
	return currentShard
}

// after returns the origins of a shard that is split from parent.
func (all origins) after(parent uint32, o *Outbox) (needed origins) {
	newest := origin{shard: parent}
	for q := range o.queues {
		newest.next[q] = o.queues[q].next()
	}

	// An ancestor is needed only while some queue still has one of its records.
	for _, ancestor := range append(all, newest) {
		for q, next := range ancestor.next {
			if next > o.queues[q].first {
				needed = append(needed, ancestor)
				break
			}
		}
	}
	return needed
}

func (all origins) encode() (content []byte) {
	for _, o := range all {
		content = append(binary.AppendUvarint(content, uint64(o.shard)), keyspace.Uvarints(o.next[:]...)...)
	}
	return content
}

func decodeOrigins(content []byte) (all origins, _ error) {
	f := keyspace.Fields{Rest: content}
	for len(f.Rest) > 0 {
		o := origin{shard: uint32(f.Uvarint())}
		for q := range o.next {
			o.next[q] = f.Uvarint()
		}
		all = append(all, o)
	}
	if f.Bad {
		return nil, fmt.Errorf("stored origins of events: %w", machine.ErrCorrupt)
	}
	return all, nil
}

func readOrigins(r machine.Reader) (origins, error) {
	content, err := keyspace.Read(r, []byte{keyspace.Origins})
	if err != nil {
		return nil, err
	}
	return decodeOrigins(content)
}
