// Package txn gives the components of a room shard the context of the log entry that is being applied: its time, the
// shard's level, and the store.
package txn

import (
	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room/keyspace"
)

const (
	// MaxTime bounds the shard's time, so that no sum of times overflows. It is in the year 37,000.
	MaxTime = 1 << 50
	// Never is a time that no shard reaches.
	Never = int64(1) << 62
)

// NextSecond returns the first full second after a time. Timers fire then, so that one tick serves many of them.
func NextSecond(ms int64) int64 { return (ms/1000 + 1) * 1000 }

// A Tx is the current log entry. A shard has one Tx, which it reuses for every entry.
type Tx struct {
	Shard uint32
	Store machine.Reader // may lack the writes of recent entries, unless they were urgent
	Batch machine.Batch

	Index uint64
	Time  int64             // the shard's time in ms, used for all decisions; never decreases, and is at most MaxTime
	Clock machine.WallClock // converts the shard's time to wall-clock time
	Level uint32            // at least 1

	// Urgent is set if all writes must be in the store before the next entry, because that may read them.
	Urgent bool

	// A restore sets these fields, because the removals that it repeats must spare what came after their originals. They
	// are zero for the entries of a log.
	Restoring  bool
	ErasedAtMS int64 // the wall-clock time of the erasure that is being repeated; 0: it covers everything

	Key, Value []byte // scratch buffers for one write

	err     error
	written map[string][]byte // by Write, in this entry; nil: deleted
}

// WallTimeMS returns the entry's wall-clock time, which is the time that users see.
func (tx *Tx) WallTimeMS() int64 { return tx.Clock.WallTimeMS(tx.Time) }

// Expired reports whether a deadline has passed. 0 is no deadline.
func (tx *Tx) Expired(deadline int64) bool { return deadline != 0 && tx.Time > deadline }

// Erases reports whether the current erasure covers a text from this wall-clock time.
func (tx *Tx) Erases(wallMS int64) bool { return tx.ErasedAtMS == 0 || wallMS <= tx.ErasedAtMS }

// Put stores a value that the caller also keeps in memory. See Write for other values.
func (tx *Tx) Put(key, content []byte) { keyspace.Put(tx.Batch, key, content) }

// Fail records the first error of the store; nil is ignored. The entry then ends with that error, and the replica stops.
func (tx *Tx) Fail(err error) {
	if tx.err == nil {
		tx.err = err
	}
}

// Err returns the error that Fail has recorded.
func (tx *Tx) Err() error { return tx.err }

// End ends the entry.
func (tx *Tx) End() { tx.Batch, tx.written = nil, nil }
