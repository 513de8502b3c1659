package msglog

import (
	"bytes"
	"cmp"
	"encoding/binary"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/protocol"
)

// A retraction normally only hides a text, which stays on disk until retention deletes it. In tracks and in rooms that
// are kept forever, a pass over the stored blocks overwrites such records with their tombstones. Readers see no
// difference, because they were already given the same tombstones.

const (
	// eraseAfterMS is how long a room gathers retractions for one pass. A purge makes it read all blocks.
	eraseAfterMS = 60 * 60 * 1000
	// eraseBytes bounds the blocks that one entry reads for all rooms. That takes a few milliseconds.
	eraseBytes = 1 << 20
)

// erasing contains the passes of a room. New retractions join the waiting pass, so the running pass always comes to an
// end.
type erasing struct{ running, waiting pass }

// A pass visits the messages with the seqs from … to. It is zero if there is none.
type pass struct {
	from, to uint64
	at       int64 // the shard time at which it begins or continues
}

// due returns when there is something to do.
func (e *erasing) due() int64 { return cmp.Or(e.running.at, e.waiting.at) }

// planErasing notes that some of the messages from … to are retracted.
func (l *Log) planErasing(from, to uint64) {
	if !l.kept && !l.indexed {
		return
	}
	if l.erasure == nil {
		l.erasure = &erasing{}
	}
	l.erasure.wait(from, to, l.tx.Time)
}

// wait adds messages to the next pass.
func (e *erasing) wait(from, to uint64, now int64) {
	p := &e.waiting
	p.from = min(cmp.Or(p.from, from), from)
	p.to = max(p.to, to)
	p.at = cmp.Or(p.at, now+eraseAfterMS)
}

// eraseTexts continues a room's pass, and returns the rest of the budget, in bytes. It stops before the seq windowStart,
// where the key window begins, because later blocks may not be in the store yet.
func (l *Log) eraseTexts(windowStart uint64, budget int) int {
	e := l.erasure
	if e == nil || e.due() > l.tx.Time || budget <= 0 || l.mustTrim() {
		return budget
	}
	// Wait if this entry has retractions. Only some replicas would find them in the store, so their results would differ.
	if l.entry.retractions != nil {
		return budget
	}

	if e.running.at == 0 {
		e.running = e.waiting
		e.waiting = pass{}
	}
	p := &e.running
	p.from = max(p.from, l.oldest)
	if l.oldest != 0 && p.from <= p.to && p.from < windowStart {
		p.from, budget = l.rewriteBlocks(p.from, min(p.to, windowStart-1), budget)
	}

	switch {
	case l.oldest == 0 || p.from > p.to:
		*p = pass{}
	case p.from >= windowStart: // the rest was written in the last two minutes
		e.wait(p.from, p.to, l.tx.Time)
		*p = pass{}
	default:
		p.at = l.tx.Time + trimIntervalMS
	}
	if *e == (erasing{}) {
		l.erasure = nil
	}
	return budget
}

// rewriteBlocks erases the retracted texts in the blocks with the messages from … to, as far as the budget allows. It
// returns the seq to continue with, and the rest of the budget.
func (l *Log) rewriteBlocks(from, to uint64, budget int) (uint64, int) {
	view := View{Room: l.name, Epoch: l.epoch}
	wanted := from
	from, readErr := blockAt(l.tx.Store, view, wanted)
	rules, purgedErr := readPurged(l.tx.Store, view, l.path)
	readErr = cmp.Or(readErr, purgedErr)
	if readErr != nil {
		l.tx.Fail(readErr)
		return from, 0
	}

	var blocks []block
	next := from
	l.tx.Fail(scanBlocks(l.tx.Store, l.path, from, to, false /* reverse */, func(b block) (bool, error) {
		if b.first != next {
			return false, missingBlock(l.name, next)
		}

		// The store's slices are valid only during this call.
		b.head = bytes.Clone(b.head)
		b.records = bytes.Clone(b.records)
		blocks = append(blocks, b)
		next = b.last() + 1
		budget -= len(b.head) + len(b.records) + trimOverhead
		return budget > 0, nil
	}))
	if next <= wanted { // if its block is missing, blockAt has found the one before
		l.tx.Fail(missingBlock(l.name, wanted))
	}

	retracted, readErr := readTombstones(l.tx.Store, view, l.path, &Page{Start: from, Count: uint32(next - from)})
	if readErr != nil {
		l.tx.Fail(readErr)
	}
	for _, b := range blocks {
		l.rewriteBlock(b, retracted, rules)
	}
	return next, budget
}

// rewriteBlock stores a block without its retracted texts, if it has any. It changes b.head.
func (l *Log) rewriteBlock(b block, retracted map[uint64]bool, rules purged) {
	records := make([]byte, 0, len(b.records))
	l.tx.Fail(b.eachRecord(func(seq uint64, _ protocol.RecordMark, record []byte) {
		purged := rules.covers(seq, record)
		if !purged && !retracted[seq] {
			records = append(records, record...)
			return
		}

		before := len(records)
		var err error
		records, err = protocol.AppendErased(records, record, !purged)
		l.tx.Fail(err)

		if seq >= l.first {
			l.bytes = l.bytes - uint64(len(record)) + uint64(len(records)-before)
			_, bodyHash := b.hashes(uint32(seq - b.first))
			// A body hash of 0 means that an earlier pass has erased the record: see below.
			newlyErased := bodyHash != 0 && !bytes.Equal(record, records[before:])
			if newlyErased {
				l.freeQuota(purged)
			}
		}

		// The hash of the body goes too, because a guess of the text could be checked against it.
		hashes := b.head[int(seq-b.first)*blockRecord:]
		clear(hashes[len(KeyHash{}):blockRecord])
	}))
	if l.tx.Err() != nil || bytes.Equal(records, b.records) {
		return
	}

	v := b.appendStart(machine.BeginValue(nil))
	key := blockKey(l.path, b.first)
	l.tx.Batch.Set(key, machine.EndValue(key, append(append(v, b.head...), records...)))
	l.dropOutlines(l.head + 1) // sizes have changed
	l.tx.Urgent = true
}

// encode appends nothing for nil.
func (e *erasing) encode(dst []byte) []byte {
	if e == nil {
		return dst
	}
	for _, p := range []pass{e.running, e.waiting} {
		dst = binary.AppendUvarint(binary.AppendUvarint(binary.AppendUvarint(dst, p.from), p.to), uint64(p.at))
	}
	return dst
}

func decodeErasing(f *keyspace.Fields) *erasing {
	return &erasing{
		running: pass{from: f.Uvarint(), to: f.Uvarint(), at: int64(f.Uvarint())},
		waiting: pass{from: f.Uvarint(), to: f.Uvarint(), at: int64(f.Uvarint())},
	}
}
