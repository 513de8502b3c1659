package msglog

import (
	"encoding/binary"

	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/protocol"
)

// extent sums up a room's stored blocks, so that the room knows without a read whether retention has anything to do.
// From rpc.LevelColdHistory on, it is part of the room's record. For older records, Load reads all blocks to get it.
type extent struct {
	oldest, oldestLast uint64 // first and last seq of the oldest stored block; 0: there is none
	front              uint64 // first seq of the block that contains the room's first message; 0: the history is empty
	frontTime          int64  // the shard's time of that block
	bytes              uint64 // size of the records in the history
}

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

func decodeExtent(f *keyspace.Fields) extent {
	return extent{
		oldest:     f.Uvarint(),
		oldestLast: f.Uvarint(),
		front:      f.Uvarint(),
		frontTime:  int64(f.Uvarint()),
		bytes:      f.Uvarint(),
	}
}

// extentFits reports whether the extent agrees with the room's other numbers.
func (l *Log) extentFits() bool {
	if l.oldest == 0 {
		return l.extent == extent{} && l.first > l.head && l.keys.first > l.head
	}

	frontFits := l.oldest <= l.front && l.front <= l.first
	if l.first > l.head { // the history is empty
		frontFits = l.front == 0 && l.bytes == 0
	}
	if !frontFits {
		return false
	}

	return l.oldest <= l.keys.first && l.oldest <= l.oldestLast && l.oldestLast <= l.head
}
