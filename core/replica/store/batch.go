package store

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/barrage-im/barrage/core/machine"
)

// A Batch collects writes to any spaces, and commits them atomically. After its first error, every commit fails. It is
// not safe for concurrent use.
type Batch struct {
	b   *pebble.Batch
	err error
}

// NewBatch returns an empty batch.
func (s *Store) NewBatch() *Batch { return &Batch{b: s.db.NewBatch()} }

// NewLargeBatch returns a batch that reuses a buffer of up to size bytes between commits.
func (s *Store) NewLargeBatch(size int) *Batch {
	return &Batch{b: s.db.NewBatch(pebble.WithMaxRetainedSizeBytes(size))}
}

// Len returns the size of the writes, in bytes.
func (b *Batch) Len() int { return b.b.Len() }

// Err returns the first error.
func (b *Batch) Err() error { return b.err }

// SetErr records err, unless it is nil or there is an earlier one.
func (b *Batch) SetErr(err error) {
	if b.err == nil {
		b.err = err
	}
}

// Commit makes the writes visible, but not durable, and empties the batch.
func (b *Batch) Commit() error {
	if b.err == nil {
		b.err = b.b.Commit(pebble.NoSync)
	}
	b.Reset()
	return b.err
}

// Reset discards the writes.
func (b *Batch) Reset() { b.b.Reset() }

// Close returns the batch's memory to a pool. Calling it is optional.
func (b *Batch) Close() error { return b.b.Close() }

// SetPosition writes a shard's position.
func (b *Batch) SetPosition(shard uint32, at Position) {
	b.SetErr(b.b.Set(metaKey(shard, keyPosition), at.append(nil), nil))
}

// SwitchTo writes a shard's position, and allows its log to be truncated up to there.
func (b *Batch) SwitchTo(shard uint32, at Position) {
	b.SetPosition(shard, at)
	b.SetErr(b.b.Set(metaKey(shard, keyFloor), binary.BigEndian.AppendUint64(nil, at.Index), nil))
}

// SetOrigin writes the record of the split or recovery that created a shard.
func (b *Batch) SetOrigin(shard uint32, record []byte) {
	b.SetErr(b.b.Set(metaKey(shard, keyBirth), record, nil))
}

// Replay passes the uncommitted writes of one space to dst, in order.
func (b *Batch) Replay(space Space, dst machine.Batch) error {
	r := b.b.Reader()
	spacePrefix := space.prefix()
	for {
		kind, key, value, more, err := r.Next()
		if !more {
			return err
		}
		key, inSpace := bytes.CutPrefix(key, spacePrefix)
		if !inSpace {
			continue
		}

		switch kind {
		case pebble.InternalKeyKindSet:
			dst.Set(key, value)
		case pebble.InternalKeyKindRangeDelete:
			// Pebble stores the end key of a deleted range as the value.
			dst.DeleteRange(key, value[prefixLen:])
		default:
			dst.Delete(key)
		}
	}
}

// Writer returns a machine.Batch that adds writes of a space to b. It stays valid after a commit.
func (b *Batch) Writer(space Space) machine.Batch { return &writer{batch: b, prefix: space.prefix()} }

type writer struct {
	batch  *Batch
	prefix []byte
	buf    []byte
}

func (w *writer) key(k []byte) []byte {
	w.buf = append(append(w.buf[:0], w.prefix...), k...)
	return w.buf
}

func (w *writer) Set(key, value []byte) { w.batch.SetErr(w.batch.b.Set(w.key(key), value, nil)) }
func (w *writer) Delete(key []byte)     { w.batch.SetErr(w.batch.b.Delete(w.key(key), nil)) }

func (w *writer) DeleteRange(lo, hi []byte) {
	w.batch.SetErr(w.batch.b.DeleteRange(w.key(lo), slices.Concat(w.prefix, hi), nil))
}
