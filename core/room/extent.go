package room

import (
	"encoding/binary"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// extent sums up a room's stored blocks, so that the room knows without a read whether retention has anything to do.
// From rpc.LevelColdHistory on, it is part of the room's record. For older records, Load reads all blocks to get it.
type extent struct {
	oldest, oldestLast uint64 // first and last seq of the oldest stored block; 0: there is none
	front              uint64 // first seq of the block that contains the room's first message; 0: the history is empty
	frontTime          int64  // the shard's time of that block
	bytes              uint64 // size of the records in the history
}

// convertRooms bounds the old records to which one entry adds the extent.
const convertRooms = 256

// addBlock adds the newest block, except for its bytes. The history begins with the seq first.
func (e *extent) addBlock(b blockInfo, first uint64) {
	if e.oldest == 0 {
		e.oldest, e.oldestLast = b.first, b.last()
	}
	if e.front == 0 && b.last() >= first {
		e.front, e.frontTime = b.first, b.time
	}
}

// measure is addBlock for a block from the store, with its bytes.
func (e *extent) measure(b block, first uint64) error {
	e.addBlock(b.blockInfo, first)
	return b.eachRecord(func(seq uint64, _ protocol.RecordMark, record []byte) {
		if seq >= first {
			e.bytes += uint64(len(record))
		}
	})
}

func (e *extent) encode(dst []byte) []byte {
	for _, n := range []uint64{e.oldest, e.oldestLast, e.front, uint64(e.frontTime), e.bytes} {
		dst = binary.AppendUvarint(dst, n)
	}
	return dst
}

func decodeExtent(f *fields) extent {
	return extent{oldest: f.uvarint(), oldestLast: f.uvarint(), front: f.uvarint(), frontTime: int64(f.uvarint()), bytes: f.uvarint()}
}

// extentFits reports whether the extent agrees with the room's other numbers.
func (r *room) extentFits() bool {
	if r.oldest == 0 {
		return r.extent == extent{} && r.first > r.head && r.keys.first > r.head
	}
	if r.first > r.head && (r.front != 0 || r.bytes != 0) || r.first <= r.head && (r.front < r.oldest || r.front > r.first) {
		return false
	}
	return r.oldest <= r.keys.first && r.oldest <= r.oldestLast && r.oldestLast <= r.head
}

// findOldRecords lists the rooms whose records lack the extent, once the level allows it.
func (s *Shard) findOldRecords() {
	if s.Level() < rpc.LevelColdHistory {
		return
	}
	s.oldRecords = queue[*room]{}
	s.order.after("", func(r *room) bool {
		if !r.storesExtent {
			s.oldRecords.push(r)
		}
		return true
	})
}

// convertRecords adds the extent to the records of some rooms, in the order of their names. A room that is touched
// does not wait for its turn.
func (s *Shard) convertRecords() {
	for left := convertRooms; left > 0 && s.oldRecords.len() > 0; {
		r := *s.oldRecords.at(0)
		s.oldRecords.pop(1)
		if !r.storesExtent && s.rooms[r.name] == r {
			r.storesExtent = true
			s.deferred.of(r)
			left--
		}
	}
}
