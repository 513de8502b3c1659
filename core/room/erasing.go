package room

import (
	"bytes"
	"cmp"
	"encoding/binary"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/protocol"
)

// A retraction only hides a text, and retention deletes it. In tracks and in rooms that are kept forever, a pass over
// the stored blocks replaces such records with their tombstones instead. Readers notice nothing, because they were given
// the same tombstones before.

const (
	// eraseAfterMS is how long a room gathers retractions for one pass. A purge makes it read all blocks.
	eraseAfterMS = 60 * 60 * 1000
	// eraseBytes bounds the blocks that one entry reads for all rooms. That takes a few milliseconds.
	eraseBytes = 1 << 20
)

// erasing holds the passes of a room. New retractions do not change the one that runs, so it ends even if they never stop.
type erasing struct{ running, waiting pass }

// A pass visits the messages from … to, once the shard's time is at. It is zero if there is none.
type pass struct {
	from, to uint64
	at       int64
}

// due returns when there is something to do.
func (e *erasing) due() int64 { return cmp.Or(e.running.at, e.waiting.at) }

// planErasing notes that some of the messages from … to are retracted.
func (s *Shard) planErasing(r *room, from, to uint64) {
	if !r.kept && !r.indexed {
		return
	}
	if r.erasure == nil {
		r.erasure = &erasing{}
	}
	r.erasure.wait(from, to, s.time)
}

// wait adds messages to the next pass.
func (e *erasing) wait(from, to uint64, now int64) {
	p := &e.waiting
	*p = pass{min(cmp.Or(p.from, from), from), max(p.to, to), cmp.Or(p.at, now+eraseAfterMS)}
}

// eraseTexts continues a room's pass, and returns the rest of the budget. The blocks before the seq cold are in the store.
func (s *Shard) eraseTexts(r *room, cold uint64, budget int) int {
	e := r.erasure
	// Replicas differ in whether the store shows the retractions of this entry already.
	if e == nil || e.due() > s.time || budget <= 0 || r.entry.retractions != nil || r.mustTrim() {
		return budget
	}
	if e.running.at == 0 {
		e.running, e.waiting = e.waiting, pass{}
	}
	p := &e.running
	if p.from = max(p.from, r.oldest); r.oldest != 0 && p.from <= p.to && p.from < cold {
		p.from, budget = s.rewriteBlocks(r, p.from, min(p.to, cold-1), budget)
	}
	switch {
	case r.oldest == 0 || p.from > p.to:
		*p = pass{}
	case p.from >= cold: // the rest was written in the last two minutes
		e.wait(p.from, p.to, s.time)
		*p = pass{}
	default:
		p.at = s.time + trimPauseMS
	}
	if *e == (erasing{}) {
		r.erasure = nil
	}
	return budget
}

// rewriteBlocks erases the retracted texts in the blocks with the messages from … to, as far as the budget allows. It
// returns the seq to continue with, and the rest of the budget.
func (s *Shard) rewriteBlocks(r *room, from, to uint64, budget int) (uint64, int) {
	info := Info{Room: r.name, Epoch: r.epoch}
	from, refusal := blockAt(s.store, info, from)
	rules, unreadable := readPurged(s.store, info, []byte(r.path))
	if refusal = cmp.Or(refusal, unreadable); refusal != nil {
		s.fail(refusal)
		return from, 0
	}
	var blocks []block
	next := from
	s.fail(scanBlocks(s.store, r.path, from, to, false, func(b block) (bool, error) {
		if b.first != next {
			return false, missingBlock(r.name, next)
		}
		b.head, b.records = bytes.Clone(b.head), bytes.Clone(b.records)
		blocks, next, budget = append(blocks, b), b.last()+1, budget-len(b.head)-len(b.records)-trimOverhead
		return budget > 0, nil
	}))
	if next == from {
		s.fail(missingBlock(r.name, from))
	}
	gone, refusal := readTombstones(s.store, info, []byte(r.path), &Page{Start: from, Count: uint32(next - from)})
	if refusal != nil {
		s.fail(refusal)
	}
	for _, b := range blocks {
		s.rewriteBlock(r, b, gone, rules)
	}
	return next, budget
}

// rewriteBlock stores a block without its retracted texts, if it has any. It changes b.head.
func (s *Shard) rewriteBlock(r *room, b block, gone map[uint64]bool, rules purged) {
	records := make([]byte, 0, len(b.records))
	s.fail(b.eachRecord(func(seq uint64, _ protocol.RecordMark, record []byte) {
		purged := rules.covers(seq, record)
		if !purged && !gone[seq] {
			records = append(records, record...)
			return
		}
		before := len(records)
		var err error
		records, err = protocol.AppendErased(records, record, !purged)
		s.fail(err)
		if seq >= r.first {
			r.bytes = r.bytes - uint64(len(record)) + uint64(len(records)-before)
		}
		clear(b.head[int(seq-b.first)*blockRecord:][len(keyHash{}):blockRecord]) // a guess could be checked against the body's hash
	}))
	if s.failed != nil || bytes.Equal(records, b.records) {
		return
	}
	v := b.appendStart(machine.BeginValue(nil))
	key := blockKey(r.path, b.first)
	s.batch.Set(key, machine.EndValue(key, append(append(v, b.head...), records...)))
	r.ahead, s.deferred.urgent = nil, true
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

func decodeErasing(f *fields) *erasing {
	return &erasing{pass{f.uvarint(), f.uvarint(), int64(f.uvarint())}, pass{f.uvarint(), f.uvarint(), int64(f.uvarint())}}
}
