package room

import (
	"encoding/binary"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/protocol/ops/shrink"
)

// deferred holds the writes that nearly every entry has, until WriteDeferred. Then a room's record is written once
// for all entries, and its blocks one after the other, which costs a sorted store far less than keys in any order.
type deferred struct {
	rooms  []deferredRoom
	blocks []deferredBlock
	values []byte // of the blocks

	written int64 // the shard's time at the last write
	urgent  bool  // whether the next entry may read something that is not written yet
}

// deferredRoom is a room that has changed. Its blocks are a linked list; positions count from 1, and 0 is the end.
type deferredRoom struct {
	room        *room
	first, last int32
	dropped     bool
}

// deferredBlock is a block to store, with the value values[from:to]. Without a value, it is a block to delete.
type deferredBlock struct {
	seq      uint64
	from, to int32
	next     int32
}

// deferredOverhead is roughly what a key and a room's record need in a batch, in bytes.
const deferredOverhead = 64

var _ machine.Deferring = (*Shard)(nil)

// of notes that a room has changed. The result is valid until the next call.
func (d *deferred) of(r *room) *deferredRoom {
	if r.deferred == 0 {
		d.rooms = append(d.rooms, deferredRoom{room: r})
		r.deferred = int32(len(d.rooms))
	}
	return &d.rooms[r.deferred-1]
}

// drop notes that a room is gone. Unless it has blocks to delete, it is forgotten now: an idle shard may not write for
// a long time.
func (d *deferred) drop(r *room) {
	changed := d.of(r)
	if changed.dropped = true; changed.first != 0 {
		return
	}
	last := len(d.rooms) - 1
	*changed = d.rooms[last]
	changed.room.deferred, d.rooms[last] = r.deferred, deferredRoom{}
	d.rooms, r.deferred = shrink.Slice(d.rooms[:last]), 0
}

// setBlock notes the block that begins with seq. Its value, still without the checksum, is values[from:].
func (d *deferred) setBlock(r *room, seq uint64, from int) {
	d.blocks = append(d.blocks, deferredBlock{seq: seq, from: int32(from), to: int32(len(d.values))})
	at, list := int32(len(d.blocks)), d.of(r)
	if list.last == 0 {
		list.first = at
	} else {
		d.blocks[list.last-1].next = at
	}
	list.last = at
}

func (d *deferred) deleteBlock(r *room, seq uint64) { d.setBlock(r, seq, len(d.values)) }

// DeferredBytes returns roughly how much WriteDeferred would write.
func (s *Shard) DeferredBytes() int {
	d := &s.deferred
	return len(d.values) + deferredOverhead*(len(d.rooms)+len(d.blocks)+len(s.dirty))
}

// Urgent reports whether all writes must be in the store before the next entry.
func (s *Shard) Urgent() bool { return s.deferred.urgent }

// WriteDeferred writes what ApplyDeferred has left out: blocks, the records of rooms and lanes, and the clock.
func (s *Shard) WriteDeferred(b machine.Batch) {
	if s.index == 0 {
		return // no entry was applied since Load
	}
	d := &s.deferred
	slices.SortFunc(d.rooms, func(x, y deferredRoom) int { return strings.Compare(x.room.path, y.room.path) })
	for _, changed := range d.rooms {
		s.storeBlocks(b, changed)
	}
	slices.SortFunc(d.rooms, func(x, y deferredRoom) int { return byName(x.room, y.room.name) })
	for _, changed := range d.rooms {
		if changed.room.deferred = 0; !changed.dropped {
			s.storeRoom(b, changed.room)
		}
	}
	for _, l := range s.dirty {
		if s.lanes[l.edge] == l {
			s.storeLane(b, l)
		}
	}
	k := []byte{keyClock}
	b.Set(k, machine.EndValue(k, s.day.Append(binary.AppendUvarint(machine.BeginValue(s.value), uint64(s.time)))))

	d.written, d.urgent = s.time, false
	clear(d.rooms)
	clear(s.dirty)
	d.rooms, d.blocks, d.values, s.dirty = d.rooms[:0], d.blocks[:0], d.values[:0], s.dirty[:0]
}

// storeBlocks writes a room's new blocks, and then deletes the swept ones. The order matters: a block may have been
// added and swept since the last write.
func (s *Shard) storeBlocks(b machine.Batch, changed deferredRoom) {
	d := &s.deferred
	s.key = binary.BigEndian.AppendUint64(append(append(s.key[:0], keyBlock), changed.room.path...), 0)
	seq := s.key[len(s.key)-8:]
	for at := changed.first; at != 0; at = d.blocks[at-1].next {
		if block := &d.blocks[at-1]; block.from < block.to {
			binary.BigEndian.PutUint64(seq, block.seq)
			b.Set(s.key, machine.EndValue(s.key, d.values[block.from:block.to]))
		}
	}
	for at := changed.first; at != 0; at = d.blocks[at-1].next {
		if block := &d.blocks[at-1]; block.from == block.to {
			binary.BigEndian.PutUint64(seq, block.seq)
			b.Delete(s.key)
		}
	}
}
