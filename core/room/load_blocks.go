package room

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/protocol"
)

// A blockLoader reads the blocks that Load needs, in the order of their keys. A seek costs as much as reading many
// blocks, so one scan continues from room to room until it meets a block that is not needed.
type blockLoader struct {
	shard  *Shard
	rooms  []*room // whose blocks are not complete yet; the fields below are about the first
	lo, hi []byte  // the range of its keys that is needed
	next   uint64  // where its next block begins; 0: anywhere
}

// loadBlocks reads the blocks of the key window. If a room's record has no extent, it reads the cold ones too.
func (s *Shard) loadBlocks() error {
	l := blockLoader{shard: s}
	for _, r := range s.rooms {
		if !r.storesExtent || r.keys.first <= r.head {
			l.rooms = append(l.rooms, r)
		}
	}
	slices.SortFunc(l.rooms, func(a, b *room) int { return strings.Compare(a.path, b.path) })
	for l.begin(); len(l.rooms) > 0; {
		var bad error
		more := true
		err := s.store.Scan(l.lo, []byte{keyBlock + 1}, false, func(key, value []byte) bool {
			more, bad = l.visit(key, value)
			return more && bad == nil
		})
		for err = cmp.Or(err, bad); err == nil && more && len(l.rooms) > 0; { // the store has no further blocks
			err = l.finish()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// begin turns to the first room.
func (l *blockLoader) begin() {
	if len(l.rooms) == 0 {
		return
	}
	r := l.rooms[0]
	if l.next = 0; r.storesExtent {
		l.next = r.keys.first
	}
	l.lo, l.hi = blockKey(r.path, l.next), blockKey(r.path, r.head+1)
}

// finish checks that the first room is complete, and turns to the next one.
func (l *blockLoader) finish() error {
	r := l.rooms[0]
	if l.next != 0 && l.next != r.head+1 || uint64(r.keys.len()) != r.head+1-r.keys.first || !r.extentFits() {
		return fmt.Errorf("blocks of room %q are missing: %w", r.name, ErrCorrupt)
	}
	l.rooms = l.rooms[1:]
	l.begin()
	return nil
}

// visit reports whether the block was needed.
func (l *blockLoader) visit(key, value []byte) (bool, error) {
	for bytes.Compare(key, l.hi) >= 0 {
		if err := l.finish(); err != nil || len(l.rooms) == 0 {
			return false, err
		}
	}
	if bytes.Compare(key, l.lo) < 0 {
		return false, nil
	}
	r := l.rooms[0]
	b, err := openBlock(key, value)
	if err != nil {
		return false, err
	}
	if l.next != 0 && b.first != l.next {
		return false, missingBlock(r.name, l.next)
	}
	l.next = b.last() + 1
	if !r.storesExtent {
		if err := r.measure(b, r.first); err != nil {
			return false, err
		}
	}
	if b.first < r.keys.first {
		return true, nil
	}
	l.shard.window += b.memory()
	return true, r.loadKeys(b)
}

// loadKeys adds a block of the key window.
func (r *room) loadKeys(b block) error {
	err := b.eachRecord(func(seq uint64, mark protocol.RecordMark, record []byte) {
		b.retracts = b.retracts || mark.Retracts != 0
		r.sizes.push(uint32(len(record)))
		h, bodyHash := b.hashes(uint32(seq - b.first))
		plantForgottenKey(&h)
		r.keys.add(&h, bodyHash)
		if _, masked := maskedText(record, bodyHash); masked {
			r.keys.masked.push(seq)
		}
	})
	r.blocks.push(b.blockInfo)
	return err
}
