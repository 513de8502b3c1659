package msglog

import (
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/wire"
)

// An Indexer returns the index entry that follows from a record, or a nil key. The owner of the index writes the entry
// and calls MarkIndexed. The log deletes the entry together with the record, and Verify checks it.
type Indexer func(path string, seq uint64, mark protocol.RecordMark, record []byte) (key, content []byte)

// indexEntriesPerBlock is how many deleted index entries count as one block for a Budget.
const indexEntriesPerBlock = 8

// MarkIndexed records that a message has an index entry.
func (l *Log) MarkIndexed() { l.indexed = true }

// IndexedRange returns the seqs from <= seq < to of the history whose index entries every replica has in its store.
// FindKey knows the later ones.
func (l *Log) IndexedRange() (from, to uint64) {
	if !l.indexed || l.oldest == 0 {
		return 0, 0
	}
	return l.first, l.keys.first
}

// deleteIndex deletes the index of a cold block. It returns what that counts for the budget of a sweep.
func (l *Log) deleteIndex(b blockInfo) int {
	if !l.indexed {
		return 0
	}
	l.readRecords(b.first, func(seq uint64, mark protocol.RecordMark, record []byte) {
		if key, _ := l.set.indexer(l.path, seq, mark, record); key != nil {
			l.tx.Batch.Delete(key)
		}
	})
	return int(b.count) / indexEntriesPerBlock
}

// EachMessage visits the messages with the given seqs, which are ascending. It reads each block once, and ignores retractions.
func EachMessage(r machine.Reader, view View, seqs []uint64, visit func(*wire.Message)) *protocol.Error {
	for len(seqs) > 0 {
		wanted := seqs[0]
		err := scan(r, view, 0, wanted, true /* reverse */, func(b block) (bool, *protocol.Error) {
			rest := b.records
			for seq := b.first; len(seqs) > 0 && seqs[0] <= b.last(); seq++ {
				_, encoded, after, ok := protocol.NextRecord(rest)
				rest = after
				if ok && seq < seqs[0] {
					continue
				}

				m := &wire.Message{}
				if !ok || proto.Unmarshal(encoded, m) != nil || m.Seq != seqs[0] {
					return false, view.Damaged(seq)
				}
				visit(m)
				seqs = seqs[1:]
			}
			return false, nil
		})

		// If no message was visited, the block is missing.
		if err == nil && len(seqs) > 0 && seqs[0] == wanted {
			err = view.Damaged(wanted)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// EachRecord visits the records from a seq of the history up to the head. It ignores retractions.
func EachRecord(r machine.Reader, view View, from uint64, visit func(seq uint64, mark protocol.RecordMark, record []byte)) *protocol.Error {
	if from > view.Head {
		return nil
	}
	start, err := blockAt(r, view, from)
	if err != nil {
		return err
	}

	err = scan(r, view, start, view.Head, false /* reverse */, func(b block) (bool, *protocol.Error) {
		recordErr := b.eachRecord(func(seq uint64, mark protocol.RecordMark, record []byte) {
			if seq == from && seq <= view.Head {
				visit(seq, mark, record)
				from++
			}
		})
		return recordErr == nil, nil
	})
	if err == nil && from <= view.Head {
		return view.Damaged(from)
	}
	return err
}

// Hidden says which messages of a history are retracted or purged.
type Hidden struct {
	retracted map[uint64]bool
	purged    purged
}

// ReadHidden reads all retractions of a history.
func ReadHidden(r machine.Reader, view View) (h Hidden, err *protocol.Error) {
	path := keyspace.RoomPath(view.Epoch, view.Room)
	all := &Page{Start: view.First, Count: uint32(view.Head + 1 - view.First)}
	if h.retracted, err = readTombstones(r, view, path, all); err != nil {
		return h, err
	}
	h.purged, err = readPurged(r, view, path)
	return h, err
}

// Has reports whether a message is hidden.
func (h Hidden) Has(seq uint64, sender []byte) bool {
	return h.retracted[seq] || seq < h.purged[string(sender)]
}
