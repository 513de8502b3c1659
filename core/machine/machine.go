// Package machine defines the interface between a replicated log (core/replica) and the state machines that it drives
// (core/room and core/control). It is pure and imports neither side.
package machine

import (
	"cmp"
	"fmt"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// Machine is a deterministic state machine. One goroutine calls Apply and Load. All other readers use the replica's
// View, which never overlaps with Apply.
//
// The machine writes all of its durable state through Batch. So a Machine that loads the key space of another one is
// equal to it.
type Machine interface {
	// Load replaces the state with the content of r: at the start, and after a snapshot from a peer was installed.
	// r stays valid until the next Load, and shows the writes once they are stored. Apply may read from it.
	// Load reads the level first, and returns ErrNewer if it is too high: the other records may then look damaged.
	Load(r Reader) error

	// Apply applies one committed entry, and writes the changes to b. The replica stores b and the entry's index
	// atomically. Apply returns the entry's effects for those that wait for them. For any payload, it must not panic,
	// and the result must depend only on the state and the arguments.
	//
	// An error means that the payload has a newer schema or is damaged, or that the store cannot be read. The replica then
	// stops applying, and the process reports the error. It never skips an entry.
	Apply(index uint64, payload []byte, b Batch) (effects any, err error)

	// Time returns the log's time, in Unix milliseconds: the latest time of all entries. 0: there was none.
	Time() int64
	// Due returns when the leader should propose a tick, in the log's time; 0: never.
	Due() int64
}

// Leveled is a Machine whose log can have a level above 1. Every other Machine has level 1.
type Leveled interface {
	// Level returns the level that the log has reached; see rpc.Level.
	Level() uint32
}

// CheckLevel returns ErrNewer if this version does not support the level of stored data.
func CheckLevel(level uint64) error {
	if level > uint64(rpc.Level) {
		return fmt.Errorf("the stored state has level %d, this version supports up to %d: %w", level, rpc.Level, ErrNewer)
	}
	return nil
}

// Deferring is a Machine that can leave writes for later, and so combine those of many entries.
type Deferring interface {
	// ApplyDeferred applies an entry like Apply, but may buffer some writes until WriteDeferred. No matter when that is
	// called, the key space must then be the same as after Apply. The replica stores the writes of both methods atomically.
	ApplyDeferred(index uint64, payload []byte, b Batch) (effects any, err error)
	// WriteDeferred writes what was left for later. It may overlap with readers of the machine, but with nothing else.
	WriteDeferred(b Batch)
	// DeferredBytes returns roughly how much WriteDeferred would write.
	DeferredBytes() int
	// Urgent reports whether the next entry may read what is not stored yet. The replica must then store all writes first.
	Urgent() bool
}

// Verifying is a Machine whose Load does not read the whole key space.
type Verifying interface {
	// Verify checks the records that Load does not read. r does not change meanwhile. Verify uses none of the machine's
	// state, so it may run concurrently with any other method. Like Load, it reads the level first.
	Verify(r Reader) error
}

// Splitting is a Machine that can give a part of its state to a new shard, the child. If an entry raises LastSplit, and
// Decision is then a split, the replica passes all KVs through Divide, and calls FinishSplit and LoadDivided.
type Splitting interface {
	// LastSplit returns the id of the last split that was carried out, or 0.
	LastSplit() uint64
	// Decision returns the command that has decided the newest split, or nil.
	Decision() *rpc.CutShard
	// Divide returns the values that the parent and the child store under a key, or nil for a shard that does not get the
	// key. It uses none of the machine's state, so it may run concurrently with any other method, and may be called before
	// the split's entry is applied.
	Divide(split *rpc.Cut, key, value []byte) (parent, child []byte, err error)
	// FinishSplit writes what depends on more than one KV. divided has the parent's KVs from Divide. The machine
	// still has the whole state.
	FinishSplit(divided Reader, parent, child Batch) error
	// LoadDivided loads the two states after a split: this machine from parent, and the new machine child from ofChild.
	// It may reuse what this machine has in memory. child is nil if this node does not create the new shard.
	LoadDivided(parent Reader, child Machine, ofChild Reader) error
}

// Batch collects the writes of one Apply, in order. Arguments are copied.
type Batch interface {
	Set(key, value []byte)
	Delete(key []byte)
	DeleteRange(lo, hi []byte) // lo <= k < hi
}

// Reader reads a consistent key space.
type Reader interface {
	// Get returns a copy of the value, or ok = false.
	Get(key []byte) (value []byte, ok bool, err error)
	// Scan visits lo <= k < hi in order (or backwards) until visit returns false. The slices are valid only during
	// the call.
	Scan(lo, hi []byte, reverse bool, visit func(key, value []byte) bool) error
}

// Store is a key space that is changed outside a log, by a restore.
type Store interface {
	Reader
	Batch
	// Commit makes the writes visible to the Reader.
	Commit() error
	// Put is Set for many KVs: it commits from time to time.
	Put(key, value []byte) error
}

// Each visits the KVs with lo <= key < hi in order, up to the first error.
func Each(r Reader, lo, hi byte, visit func(key, value []byte) error) error {
	var visitErr error
	err := r.Scan([]byte{lo}, []byte{hi}, false /* reverse */, func(key, value []byte) bool {
		visitErr = visit(key, value)
		return visitErr == nil
	})
	return cmp.Or(err, visitErr)
}

// All is Each for the whole key space. Every key begins with a letter.
func All(r Reader, visit func(key, value []byte) error) error { return Each(r, 0, 0xff, visit) }
