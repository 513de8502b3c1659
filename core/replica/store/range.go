package store

import (
	"encoding/binary"
	"errors"
	"slices"

	"github.com/cockroachdb/pebble/v2"
)

// MaxShard is one above the highest shard number. The store uses it for metadata.
const MaxShard = metaShard

// A Space is the key space of one generation of one shard.
type Space struct{ Shard, Generation uint32 }

func (s Space) prefix() []byte { return prefix(s.Shard, s.Generation) }

// Range returns all keys of the space.
func (s Space) Range() Range { return Between(s, Space{s.Shard, s.Generation + 1}) }

// Before returns the keys of the space that are less than key.
func (s Space) Before(key []byte) Range { return Range{s.prefix(), append(s.prefix(), key...)} }

func prefix(shard, generation uint32) []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint16(make([]byte, 0, prefixLen), uint16(shard)), generation)
}

// A Range is a half-open interval of the store's keys.
type Range struct{ lo, hi []byte }

// Between returns the spaces from lo up to, and without, hi.
func Between(lo, hi Space) Range { return Range{lo.prefix(), hi.prefix()} }

// ShardRange returns all generations of a shard, without its metadata.
func ShardRange(shard uint32) Range { return Between(Space{Shard: shard}, Space{Shard: shard + 1}) }

// All returns the whole store.
func All() Range { return Range{[]byte{0}, metaKey(MaxShard, 0)} }

// Empty reports whether a range has no keys.
func (s *Store) Empty(r Range) (bool, error) {
	it, err := s.db.NewIter(&pebble.IterOptions{LowerBound: r.lo, UpperBound: r.hi})
	if err != nil {
		return false, err
	}
	found := it.First()
	return !found, errors.Join(it.Error(), it.Close())
}

// DeleteRange deletes all keys of a range.
func (s *Store) DeleteRange(r Range) error {
	if slices.Equal(r.lo, r.hi) {
		return nil
	}
	return s.db.DeleteRange(r.lo, r.hi, pebble.NoSync)
}

// Purge deletes all generations of a shard except keep.
func (s *Store) Purge(shard, keep uint32) error {
	older := Range{prefix(shard, 0), prefix(shard, keep)}
	newer := Range{prefix(shard, keep+1), prefix(shard+1, 0)}
	for _, r := range []Range{older, newer} {
		isEmpty, err := s.Empty(r)
		if err == nil && !isEmpty {
			err = s.DeleteRange(r)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
