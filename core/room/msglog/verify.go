package msglog

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/protocol"
)

// Verify checks what Load does not read: that every room has all of its blocks and no others, and that the tombstones,
// the rules of purges and the indexes of tracks are those that the blocks imply. The error is store's own, or ErrCorrupt.
//
// derived lists the kinds of keys that follow from the blocks.
func Verify(store machine.Reader, indexer Indexer, derived []byte) error {
	v := verifier{store: store, indexer: indexer}
	if err := keyspace.Scan(store, keyspace.Block, v.block); err != nil {
		return err
	}
	if err := v.endRoom(); err != nil {
		return err
	}

	if err := keyspace.Scan(store, keyspace.Room, v.record); err != nil {
		return err
	}
	if v.rooms != 0 {
		return fmt.Errorf("all blocks of a room are missing: %w", machine.ErrCorrupt)
	}

	for _, kind := range derived {
		if err := keyspace.Scan(store, kind, v.derivedEntry); err != nil {
			return err
		}
	}
	if v.hashBalance != 0 {
		return fmt.Errorf("the stored tombstones, purges and positions of comments do not match the messages: %w", machine.ErrCorrupt)
	}
	return nil
}

// verifier reads each kind of key in one pass. So that it needs memory for only one room, it compares the kinds
// through two balances, which both end at 0 if the store is intact.
type verifier struct {
	store       machine.Reader
	indexer     Indexer
	rooms       int    // rooms that must have blocks, minus those whose blocks were found
	hashBalance uint64 // hashes of the keys that the blocks imply, minus those of the stored keys

	log    *Log // whose blocks are being read
	found  extent
	next   uint64            // the seq at which the next block must begin
	purges map[string]uint64 // the latest one, by user
}

func (v *verifier) block(key, value []byte) error {
	b, err := openBlock(key, value)
	if err != nil {
		return err
	}

	// The room's path lies between the key's kind and the block's seq.
	path := key[1:max(len(key)-8, 1)]
	if v.log == nil || v.log.path != string(path) {
		if err := cmp.Or(v.endRoom(), v.beginRoom(key)); err != nil {
			return err
		}
		v.next = b.first
	}

	l := v.log
	if b.first != v.next {
		return missingBlock(l.name, v.next)
	}
	v.next = b.last() + 1

	measureErr := v.found.measure(b, l.first)
	recordErr := b.eachRecord(func(seq uint64, mark protocol.RecordMark, record []byte) {
		if l.indexed {
			if key, content := v.indexer(l.path, seq, mark, record); key != nil {
				v.hashBalance += keyspace.Hash(key, content)
			}
		}
		// A retraction implies a tombstone only if its target is still stored. A purge without a target refers to itself.
		if mark.Retracts >= v.found.oldest && mark.Retracts != seq {
			v.hashBalance += keyspace.Hash(tombstoneKey(l.path, mark.Retracts), keyspace.Uvarints(seq))
		}
		if hasRule(mark) {
			v.purges[strings.Clone(mark.Purge)] = seq
		}
	})
	return cmp.Or(measureErr, recordErr)
}

// beginRoom reads the record of the room that a block belongs to.
func (v *verifier) beginRoom(block []byte) error {
	epoch, name, rest, _ := keyspace.ParsePath(block[1:])
	key := append([]byte{keyspace.Room}, name...)
	value, _, err := v.store.Get(key)
	if err != nil {
		return err
	}

	l, err := Open(key, value)
	if err != nil || l.epoch != epoch || len(rest) != 8 {
		return fmt.Errorf("stored block %q belongs to no room: %w", block, machine.ErrCorrupt)
	}

	v.log = l
	v.found = extent{}
	v.purges = map[string]uint64{}
	return nil
}

func (v *verifier) endRoom() error {
	l := v.log
	if l == nil {
		return nil
	}

	incomplete := v.next != l.head+1 || v.found.oldest > l.needed()
	extentDiffers := l.storesExtent && v.found != l.extent
	if incomplete || extentDiffers {
		return fmt.Errorf("the blocks of room %q do not match its record: %w", l.name, machine.ErrCorrupt)
	}

	if l.mustHaveBlocks() {
		v.rooms--
	}
	for user, purgeSeq := range v.purges {
		v.hashBalance += keyspace.Hash(purgeKey(l.path, user), keyspace.Uvarints(purgeSeq))
	}
	return nil
}

func (l *Log) mustHaveBlocks() bool { return l.oldest != 0 || l.needed() <= l.head }

func (v *verifier) record(key, value []byte) error {
	l, err := Open(key, value)
	if err == nil && l.mustHaveBlocks() {
		v.rooms++
	}
	return err
}

func (v *verifier) derivedEntry(key, value []byte) error {
	content, err := machine.OpenValue(key, value)
	v.hashBalance -= keyspace.Hash(key, content)
	return err
}
