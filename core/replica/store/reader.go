package store

import (
	"cmp"
	"encoding/binary"
	"errors"

	"github.com/cockroachdb/pebble/v2"

	"github.com/barrage-im/barrage/core/machine"
)

// Reader returns a reader of a space that sees each write as soon as it is committed.
func (s *Store) Reader(space Space) machine.Reader { return reader{s.db, space.prefix()} }

// A Snapshot is the store at one moment. It pins old files until it is closed.
type Snapshot struct{ snap *pebble.Snapshot }

// Snapshot returns the current state.
func (s *Store) Snapshot() Snapshot { return Snapshot{s.db.NewSnapshot()} }

// Reader returns a reader of a space.
func (s Snapshot) Reader(space Space) machine.Reader { return reader{s.snap, space.prefix()} }

// Position reads a shard's position.
func (s Snapshot) Position(shard uint32) (Position, error) { return readPosition(s.snap, shard) }

// Close releases the snapshot and its readers.
func (s Snapshot) Close() error { return s.snap.Close() }

// reader is a machine.Reader over one generation of one shard.
type reader struct {
	r      pebble.Reader
	prefix []byte
}

func (r reader) key(k []byte) []byte {
	return append(append(make([]byte, 0, len(r.prefix)+len(k)), r.prefix...), k...)
}

func (r reader) Get(key []byte) ([]byte, bool, error) { return get(r.r, r.key(key)) }

func (r reader) Scan(lo, hi []byte, reverse bool, visit func(key, value []byte) bool) (err error) {
	upper := r.key(hi)
	if hi == nil { // nil means to the end of the key space
		// That is the prefix of the shard's next generation.
		upper = binary.BigEndian.AppendUint32(nil, binary.BigEndian.Uint32(r.prefix[2:])+1)
		upper = append(append([]byte(nil), r.prefix[:2]...), upper...)
	}

	it, err := r.r.NewIter(&pebble.IterOptions{LowerBound: r.key(lo), UpperBound: upper})
	if err != nil {
		return err
	}
	defer func() { err = WrapCorruption(cmp.Or(err, it.Close())) }()

	first, next := it.First, it.Next
	if reverse {
		first, next = it.Last, it.Prev
	}
	for ok := first(); ok; ok = next() {
		value, err := it.ValueAndErr()
		if err != nil {
			return err
		}
		if !visit(it.Key()[len(r.prefix):], value) {
			return nil
		}
	}
	return it.Error()
}

func get(r pebble.Reader, key []byte) ([]byte, bool, error) {
	v, closer, err := r.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, false, nil
	}
	if err != nil {
		return nil, false, err
	}
	out := append([]byte(nil), v...)
	return out, true, closer.Close()
}
