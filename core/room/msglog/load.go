package msglog

import (
	"bytes"
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/protocol"
)

// A blockLoader reads the blocks that Load needs, in the order of their keys. A seek costs as much as reading many
// blocks, so one scan continues from room to room until it meets a block that is not needed.
type blockLoader struct {
	logs   []*Log // the logs whose blocks are not all read; logs[0] is the current one
	lo, hi []byte // the range of keys that the current log needs
	next   uint64 // where its next block begins; 0: anywhere
}

// LoadBlocks reads the recent blocks whose message keys must be in memory: the key window. A room record in the old
// format lacks the extent, the summary of the stored blocks. For such a room, all blocks are read to compute it.
func (s *Set) LoadBlocks(logs iter.Seq[*Log]) error {
	ld := blockLoader{}
	for l := range logs {
		if !l.storesExtent || l.keys.first <= l.head {
			ld.logs = append(ld.logs, l)
		}
	}
	slices.SortFunc(ld.logs, func(a, b *Log) int { return strings.Compare(a.path, b.path) })

	ld.begin()
	for len(ld.logs) > 0 {
		var visitErr error
		more := true
		err := s.tx.Store.Scan(ld.lo, []byte{keyspace.Block + 1}, false /* reverse */, func(key, value []byte) bool {
			more, visitErr = ld.visit(key, value)
			return more && visitErr == nil
		})
		err = cmp.Or(err, visitErr)

		// If more is still set, the store has no further blocks, so all remaining rooms must be complete.
		for err == nil && more && len(ld.logs) > 0 {
			err = ld.finish()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// begin prepares to read the blocks of the current log.
func (ld *blockLoader) begin() {
	if len(ld.logs) == 0 {
		return
	}

	l := ld.logs[0]
	ld.next = 0
	if l.storesExtent {
		ld.next = l.keys.first
	}
	ld.lo, ld.hi = blockKey(l.path, ld.next), blockKey(l.path, l.head+1)
}

// finish checks that the current log is complete, and moves on to the next one.
func (ld *blockLoader) finish() error {
	l := ld.logs[0]
	reachedHead := ld.next == 0 || ld.next == l.head+1
	hasAllKeys := uint64(l.keys.len()) == l.head+1-l.keys.first
	if !reachedHead || !hasAllKeys || !l.extentFits() {
		return fmt.Errorf("blocks of room %q are missing: %w", l.name, machine.ErrCorrupt)
	}

	ld.logs = ld.logs[1:]
	ld.begin()
	return nil
}

// visit loads a block if it is needed. Otherwise it returns false, which ends the scan.
func (ld *blockLoader) visit(key, value []byte) (bool, error) {
	for bytes.Compare(key, ld.hi) >= 0 {
		if err := ld.finish(); err != nil || len(ld.logs) == 0 {
			return false, err
		}
	}
	if bytes.Compare(key, ld.lo) < 0 {
		return false, nil
	}

	l := ld.logs[0]
	b, err := openBlock(key, value)
	if err != nil {
		return false, err
	}
	if ld.next != 0 && b.first != ld.next {
		return false, missingBlock(l.name, ld.next)
	}
	ld.next = b.last() + 1

	if !l.storesExtent {
		if err := l.measure(b, l.first); err != nil {
			return false, err
		}
	}

	if b.first < l.keys.first {
		return true, nil
	}
	l.set.windowBytes += b.memory()
	return true, l.loadKeys(b)
}

// loadKeys adds a block of the key window.
func (l *Log) loadKeys(b block) error {
	err := b.eachRecord(func(seq uint64, mark protocol.RecordMark, record []byte) {
		b.retracts = b.retracts || mark.Retracts != 0
		l.sizes.Push(uint32(len(record)))
		h, bodyHash := b.hashes(uint32(seq - b.first))
		plantForgottenKey(&h) // does nothing without the build tag plantedbugs
		l.keys.add(&h, bodyHash)
		if _, masked := maskedText(record, bodyHash); masked {
			l.keys.masked.Push(seq)
		}
	})
	l.blocks.Push(b.blockInfo)
	return err
}
