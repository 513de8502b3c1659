package msglog

import (
	"encoding/binary"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/protocol/ops/shrink"
)

// deferred buffers the writes that nearly every entry has, until WriteDeferred. Then a room's record is written once
// for all entries, and its blocks one after the other, which costs a sorted store far less than keys in any order.
type deferred struct {
	rooms  []deferredRoom
	blocks []deferredBlock
	values []byte // of the blocks

	writtenAt int64 // the shard's time at the last write
}

// deferredRoom is a room that has changed. Its blocks are a linked list; positions count from 1, and 0 is the end.
type deferredRoom struct {
	log         *Log
	first, last int32
}

// deferredBlock is a block to store, with the value values[from:to]. Without a value, it is a block to delete.
type deferredBlock struct {
	seq      uint64
	from, to int32
	next     int32
}

func (b *deferredBlock) hasValue() bool { return b.from < b.to }

// deferredOverhead is roughly what a key and a room's record need in a batch, in bytes.
const deferredOverhead = 64

// markDirty records that a room has changed. The result is valid until the next call.
func (d *deferred) markDirty(l *Log) *deferredRoom {
	if l.deferredPosition == 0 {
		d.rooms = append(d.rooms, deferredRoom{log: l})
		l.deferredPosition = int32(len(d.rooms))
	}
	return &d.rooms[l.deferredPosition-1]
}

// drop records that a room is gone. Unless it has blocks to delete, it is removed from d.rooms at once. That frees its
// memory without waiting for the next write, which may take long in an idle shard.
func (d *deferred) drop(l *Log) {
	changed := d.markDirty(l)
	if changed.first != 0 {
		return
	}

	// Move the last room into the free position.
	last := len(d.rooms) - 1
	*changed = d.rooms[last]
	changed.log.deferredPosition = l.deferredPosition
	d.rooms[last] = deferredRoom{}
	d.rooms = shrink.Slice(d.rooms[:last])
	l.deferredPosition = 0
}

// setBlock notes the block that begins with seq. Its value, still without the checksum, is values[from:].
func (d *deferred) setBlock(l *Log, seq uint64, from int) {
	d.blocks = append(d.blocks, deferredBlock{seq: seq, from: int32(from), to: int32(len(d.values))})

	at := int32(len(d.blocks))
	list := d.markDirty(l)
	if list.last == 0 {
		list.first = at
	} else {
		d.blocks[list.last-1].next = at
	}
	list.last = at
}

func (d *deferred) deleteBlock(l *Log, seq uint64) { d.setBlock(l, seq, len(d.values)) }

// find returns the block with a seq as it will be stored. The key is nil unless the block is deferred.
func (d *deferred) find(l *Log, seq uint64) (key, value []byte) {
	if l.deferredPosition == 0 {
		return nil, nil
	}

	var found *deferredBlock
	for at := d.rooms[l.deferredPosition-1].first; at != 0; at = d.blocks[at-1].next {
		if b := &d.blocks[at-1]; b.hasValue() && b.seq <= seq {
			found = b
		}
	}
	if found == nil {
		return nil, nil
	}

	key = blockKey(l.path, found.seq)
	return key, machine.EndValue(key, slices.Clone(d.values[found.from:found.to]))
}

// DeferredBytes returns roughly how much WriteDeferred would write.
func (s *Set) DeferredBytes() int {
	d := &s.deferred
	return len(d.values) + deferredOverhead*(len(d.rooms)+len(d.blocks))
}

// WriteDeferred writes the blocks and records that have changed since the last call.
func (s *Set) WriteDeferred(b machine.Batch) {
	d := &s.deferred
	// Write in key order. The keys of blocks sort by path (epoch, then name), but those of room records by name alone.
	slices.SortFunc(d.rooms, func(x, y deferredRoom) int { return strings.Compare(x.log.path, y.log.path) })
	for _, changed := range d.rooms {
		s.storeBlocks(b, changed)
	}

	slices.SortFunc(d.rooms, func(x, y deferredRoom) int { return strings.Compare(x.log.name, y.log.name) })
	for _, changed := range d.rooms {
		changed.log.deferredPosition = 0
		if !changed.log.dropped {
			changed.log.storeRecord(b)
		}
	}

	d.writtenAt = s.tx.Time
	clear(d.rooms)
	d.rooms = d.rooms[:0]
	d.blocks = d.blocks[:0]
	d.values = d.values[:0]
}

// storeBlocks writes a room's new blocks, and then deletes the swept ones. The order matters: a block may have been
// added and swept since the last write.
func (s *Set) storeBlocks(b machine.Batch, changed deferredRoom) {
	d := &s.deferred
	// All keys differ only in the seq at their end, which the loops overwrite.
	s.tx.Key = binary.BigEndian.AppendUint64(append(append(s.tx.Key[:0], keyspace.Block), changed.log.path...), 0)
	seq := s.tx.Key[len(s.tx.Key)-8:]

	for at := changed.first; at != 0; at = d.blocks[at-1].next {
		if block := &d.blocks[at-1]; block.hasValue() {
			binary.BigEndian.PutUint64(seq, block.seq)
			b.Set(s.tx.Key, machine.EndValue(s.tx.Key, d.values[block.from:block.to]))
		}
	}

	for at := changed.first; at != 0; at = d.blocks[at-1].next {
		if block := &d.blocks[at-1]; !block.hasValue() {
			binary.BigEndian.PutUint64(seq, block.seq)
			b.Delete(s.tx.Key)
		}
	}
}
