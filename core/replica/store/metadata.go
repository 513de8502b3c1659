package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/barrage-im/barrage/core/replica/internal/integrity"
)

// Position describes the state of a shard.
type Position struct {
	Generation uint32
	Index      uint64 // of the last entry whose writes are in the state
	Term       uint64 // of that entry
	Restored   uint64 // the index of the last snapshot that was installed from a peer
}

func metaKey(shard uint32, kind byte) []byte {
	b := binary.BigEndian.AppendUint16(make([]byte, 0, 5), metaShard)
	return append(binary.BigEndian.AppendUint16(b, uint16(shard)), kind)
}

func (p Position) append(dst []byte) []byte {
	dst = append(dst, positionSchema)
	dst = binary.BigEndian.AppendUint32(dst, p.Generation)
	dst = binary.BigEndian.AppendUint64(dst, p.Index)
	dst = binary.BigEndian.AppendUint64(dst, p.Term)
	return binary.BigEndian.AppendUint64(dst, p.Restored)
}

func parsePosition(b []byte) (Position, error) {
	if len(b) > 0 && b[0] > positionSchema {
		return Position{}, fmt.Errorf("the state store has schema %d, this version supports up to %d: %w; start the newer version", b[0], positionSchema, integrity.ErrNewerSchema)
	}
	if len(b) != positionLen || b[0] != positionSchema {
		return Position{}, fmt.Errorf("position of a shard: %w", integrity.ErrCorrupt)
	}
	return Position{
		Generation: binary.BigEndian.Uint32(b[1:]),
		Index:      binary.BigEndian.Uint64(b[5:]),
		Term:       binary.BigEndian.Uint64(b[13:]),
		Restored:   binary.BigEndian.Uint64(b[21:]),
	}, nil
}

// Position reads a shard's position. It is zero for a new shard.
func (s *Store) Position(shard uint32) (Position, error) { return readPosition(s.db, shard) }

func readPosition(r pebble.Reader, shard uint32) (Position, error) {
	v, ok, err := get(r, metaKey(shard, keyPosition))
	if err != nil || !ok {
		return Position{}, err
	}
	return parsePosition(v)
}

// Has reports whether a shard has a position.
func (s *Store) Has(shard uint32) (bool, error) {
	_, ok, err := get(s.db, metaKey(shard, keyPosition))
	return ok, err
}

// TruncatableIndex returns the index up to which the shard's log may be truncated.
func (s *Store) TruncatableIndex(shard uint32) (uint64, error) {
	v, ok, err := get(s.db, metaKey(shard, keyFloor))
	if err != nil || !ok {
		return 0, err
	}
	if len(v) != 8 {
		return 0, fmt.Errorf("truncatable index of shard %d: %w", shard, integrity.ErrCorrupt)
	}
	return binary.BigEndian.Uint64(v), nil
}

// AllowTruncation makes the state durable, and records that the log may be truncated up to index.
func (s *Store) AllowTruncation(shard uint32, index uint64) error {
	if err := s.db.Set(metaKey(shard, keyFloor), binary.BigEndian.AppendUint64(nil, index), pebble.NoSync); err != nil {
		return err
	}
	return s.db.Flush()
}

// SwitchTo changes the shard's position, durably and in one write, together with all data that was written for it.
func (s *Store) SwitchTo(shard uint32, to Position) error {
	b := s.NewBatch()
	b.SwitchTo(shard, to)
	if err := errors.Join(b.Commit(), b.Close()); err != nil {
		return err
	}
	return s.db.Flush()
}

// Origin returns the record of the split or recovery that created a shard, if there was one.
func (s *Store) Origin(shard uint32) ([]byte, bool, error) {
	return get(s.db, metaKey(shard, keyBirth))
}

// SetOrigin stores what Origin returns.
func (s *Store) SetOrigin(shard uint32, record []byte) error {
	return s.db.Set(metaKey(shard, keyBirth), record, pebble.NoSync)
}

// DeleteMetadata deletes a shard's position, truncatable index and origin.
func (s *Store) DeleteMetadata(shard uint32) error {
	return s.db.DeleteRange(metaKey(shard, 0), metaKey(shard+1, 0), pebble.NoSync)
}

// Shards returns the shards that have metadata, sorted.
func (s *Store) Shards() (ids []uint32, _ error) {
	it, err := s.db.NewIter(&pebble.IterOptions{LowerBound: metaKey(0, 0), UpperBound: metaKey(MaxShard, 0)})
	if err != nil {
		return nil, WrapCorruption(err)
	}
	for ok := it.First(); ok; ok = it.Next() {
		ids = append(ids, uint32(binary.BigEndian.Uint16(it.Key()[2:])))
	}
	if err := errors.Join(it.Error(), it.Close()); err != nil {
		return nil, WrapCorruption(err)
	}
	return slices.Compact(ids), nil
}
