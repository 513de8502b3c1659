package room

import (
	"cmp"
	"fmt"
	"hash/maphash"
	"strings"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/protocol"
)

var _ machine.Verifying = (*Shard)(nil)

// Verify checks what Load does not read: that every room has all of its blocks and no others, and that the tombstones,
// the rules of purges and the indexes of tracks are those that the blocks imply. The error is store's own, or ErrCorrupt.
func (*Shard) Verify(store machine.Reader) error {
	v := verifier{store: store}
	if err := scanKind(store, keyBlock, v.block); err != nil {
		return err
	}
	if err := v.endRoom(); err != nil {
		return err
	}
	if err := scanKind(store, keyRoom, v.record); err != nil {
		return err
	}
	if v.rooms != 0 {
		return fmt.Errorf("all blocks of a room are missing: %w", ErrCorrupt)
	}
	for _, kind := range []byte{keyTombstone, keyPurge, keyComment} {
		if err := scanKind(store, kind, v.impliedPair); err != nil {
			return err
		}
	}
	if v.implied != 0 {
		return fmt.Errorf("the stored tombstones, purges and positions of comments do not match the messages: %w", ErrCorrupt)
	}
	return nil
}

// verifier reads each kind of key in one pass. It adds what one kind implies and subtracts what the other kind has, so
// that it needs memory for only one room.
type verifier struct {
	store   machine.Reader
	rooms   int    // that must have blocks
	implied uint64 // sum of hashPair

	room   *room // whose blocks are being read
	found  extent
	next   uint64            // seq
	purges map[string]uint64 // the latest one, by user
}

func (v *verifier) block(key, value []byte) error {
	b, err := openBlock(key, value)
	if err != nil {
		return err
	}
	if v.room == nil || v.room.path != string(key[1:max(len(key)-8, 1)]) {
		if err := cmp.Or(v.endRoom(), v.beginRoom(key)); err != nil {
			return err
		}
		v.next = b.first
	}
	r := v.room
	if b.first != v.next {
		return missingBlock(r.name, v.next)
	}
	v.next = b.last() + 1
	return cmp.Or(v.found.measure(b, r.first), b.eachRecord(func(seq uint64, mark protocol.RecordMark, record []byte) {
		if c, ok := commentIn(seq, record, r.indexed); ok {
			v.implied += hashPair(c.appendKey(nil, r.path), c.appendValue(nil, mark.Shadow))
		}
		if mark.Retracts >= v.found.oldest && mark.Retracts != seq {
			v.implied += hashPair(tombstoneKey(r.path, mark.Retracts), uvarint(seq))
		}
		if mark.Purge != "" {
			v.purges[strings.Clone(mark.Purge)] = seq
		}
	}))
}

// beginRoom reads the record of the room that a block belongs to.
func (v *verifier) beginRoom(block []byte) error {
	epoch, name, rest, _ := cutRoomKey(block[1:])
	key := append([]byte{keyRoom}, name...)
	value, _, err := v.store.Get(key)
	if err != nil {
		return err
	}
	r, err := openRoom(key, value)
	if err != nil || r.epoch != epoch || len(rest) != 8 {
		return fmt.Errorf("stored block %q belongs to no room: %w", block, ErrCorrupt)
	}
	v.room, v.found, v.purges = r, extent{}, map[string]uint64{}
	return nil
}

func (v *verifier) endRoom() error {
	r := v.room
	if r == nil {
		return nil
	}
	if v.next != r.head+1 || v.found.oldest > r.needed() || r.storesExtent && v.found != r.extent {
		return fmt.Errorf("the blocks of room %q do not match its record: %w", r.name, ErrCorrupt)
	}
	if r.mustHaveBlocks() {
		v.rooms--
	}
	for user, by := range v.purges {
		v.implied += hashPair(purgeKey(r.path, user), uvarint(by))
	}
	return nil
}

func (r *room) mustHaveBlocks() bool { return r.oldest != 0 || r.needed() <= r.head }

func (v *verifier) record(key, value []byte) error {
	r, err := openRoom(key, value)
	if err == nil && r.mustHaveBlocks() {
		v.rooms++
	}
	return err
}

func (v *verifier) impliedPair(key, value []byte) error {
	content, err := machine.OpenValue(key, value)
	v.implied -= hashPair(key, content)
	return err
}

func hashPair(key, content []byte) uint64 {
	return maphash.Comparable(seed, [2]string{string(key), string(content)})
}

func openRoom(key, value []byte) (*room, error) {
	content, err := machine.OpenValue(key, value)
	if err != nil {
		return nil, err
	}
	r, ok := decodeRoom(string(key[1:]), content)
	if !ok {
		return nil, fmt.Errorf("stored room %q: %w", key[1:], ErrCorrupt)
	}
	return r, nil
}

// scanKind visits all pairs of one kind of key, up to the first error.
func scanKind(store machine.Reader, kind byte, visit func(key, value []byte) error) error {
	return machine.Each(store, kind, kind+1, visit)
}
