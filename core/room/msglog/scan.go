package msglog

import (
	"cmp"
	"encoding/binary"
	"fmt"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/protocol"
)

// readRecords visits the records of the block that contains seq. It may be open, deferred or in the store.
func (l *Log) readRecords(seq uint64, visit func(seq uint64, mark protocol.RecordMark, record []byte)) {
	if open := l.entry.block; open != nil && seq >= open.first {
		b := block{blockInfo: blockInfo{first: open.first, count: open.count}, records: open.records}
		l.tx.Fail(b.eachRecord(visit))
		return
	}

	if key, value := l.set.deferred.find(l, seq); key != nil {
		b, err := openBlock(key, value)
		l.tx.Fail(cmp.Or(err, b.eachRecord(visit)))
		return
	}

	found := false
	l.tx.Fail(scanBlocks(l.tx.Store, l.path, l.oldest, seq, true /* reverse */, func(b block) (bool, error) {
		found = seq <= b.last()
		return false, b.eachRecord(visit)
	}))
	if !found {
		l.tx.Fail(missingBlock(l.name, seq))
	}
}

// scanBlocks verifies and visits the blocks of a room that begin in lo … hi. path is the room key.
func scanBlocks(store machine.Reader, path string, lo, hi uint64, reverse bool, visit func(block) (bool, error)) error {
	var blockErr error
	err := store.Scan(blockKey(path, lo), blockKey(path, hi+1), reverse, func(key, value []byte) bool {
		var b block
		more := false
		b, blockErr = openBlock(key, value)
		if blockErr == nil {
			more, blockErr = visit(b)
		}
		return more && blockErr == nil
	})
	if err != nil {
		return err
	}
	return blockErr
}

func blockKey(path string, first uint64) []byte {
	return binary.BigEndian.AppendUint64(append([]byte{keyspace.Block}, path...), first)
}

func missingBlock(room string, seq uint64) error {
	return fmt.Errorf("the block with message %d of room %q is missing: %w", seq, room, machine.ErrCorrupt)
}
