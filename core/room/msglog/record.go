package msglog

import (
	"encoding/binary"
	"fmt"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/core/room/policy"
)

// Meta is the state of a room that is stored in the same record as its log. The caller maintains it.
type Meta struct {
	Created, Active int64 // Created <= Active <= the shard's time. Appending sets Active
	Due             int64 // when the room must be checked next
	Rate            policy.Bucket

	PolicyVersion     uint64 // of the table from which the room's policy was resolved
	PolicyFingerprint uint64
	CountsOnly        bool // of the roster
}

// The flags in a room's record. All but the first need level 3.
const (
	flagCountsOnly = 1 << iota
	flagKept
	flagIndexed
	flagErasure     // an erasing follows the flags
	flagDeleted     // then the seq of a deletion follows; from level 4 on
	flagFreed       // then Log.freed follows; from level 4 on
	flagOnlyCleared // from level 5 on
)

func (l *Log) flags() (flags byte) {
	// The order is that of the constants.
	for i, set := range [...]bool{l.CountsOnly, l.kept, l.indexed, l.erasure != nil, l.deletionSeq != 0, l.freed != 0, l.onlyCleared} {
		if set {
			flags |= 1 << i
		}
	}
	return flags
}

// storeRecord writes the part of the room's state that has no keys of its own.
func (l *Log) storeRecord(b machine.Batch) {
	counters, countedAt := l.Rate.Pack()
	k := append(append(l.tx.Key[:0], keyspace.Room), l.name...)
	v := machine.BeginValue(l.tx.Value)
	for _, n := range []uint64{
		l.epoch, uint64(l.Created), uint64(l.Active), l.first, l.head, l.keys.first,
		counters, countedAt, l.PolicyVersion, uint64(l.Due),
	} {
		v = binary.AppendUvarint(v, n)
	}
	v = binary.LittleEndian.AppendUint64(v, l.PolicyFingerprint)

	v = append(v, l.flags())
	v = l.erasure.encode(v)
	if l.deletionSeq != 0 {
		v = binary.AppendUvarint(v, l.deletionSeq)
	}
	if l.freed != 0 {
		v = binary.AppendUvarint(v, l.freed)
	}

	// The remaining fields have no flags. A reader knows from the record's length whether they are there.
	if l.trimmedWallMS != 0 || l.storesExtent {
		v = binary.AppendUvarint(v, uint64(l.trimmedWallMS))
	}
	if l.storesExtent {
		v = l.encode(v) // the extent
		v = l.backlog.encode(v)
	}

	b.Set(k, machine.EndValue(k, v))
	l.tx.Key, l.tx.Value = k, v
}

// decodeRecord is the inverse of storeRecord.
func (l *Log) decodeRecord(name string, v []byte) bool {
	f := keyspace.Fields{Rest: v}
	l.epoch = f.Uvarint()
	l.Created = int64(f.Uvarint())
	l.Active = int64(f.Uvarint())
	l.first = f.Uvarint()
	l.head = f.Uvarint()
	l.keys.first = f.Uvarint()
	l.Rate = policy.UnpackBucket(f.Uvarint(), f.Uvarint())
	l.PolicyVersion = f.Uvarint()
	l.Due = int64(f.Uvarint())
	l.PolicyFingerprint = f.Fixed64()
	validSeqs := 1 <= l.first && l.first <= l.head+1 && 1 <= l.keys.first && l.keys.first <= l.head+1
	if f.Bad || len(f.Rest) == 0 || !validSeqs {
		return false
	}

	flags := f.Rest[0]
	l.CountsOnly = flags&flagCountsOnly != 0
	l.kept = flags&flagKept != 0
	l.indexed = flags&flagIndexed != 0
	l.onlyCleared = flags&flagOnlyCleared != 0
	f.Rest = f.Rest[1:]
	if flags&flagErasure != 0 {
		l.erasure = decodeErasing(&f)
	}
	if flags&flagDeleted != 0 {
		l.deletionSeq = f.Uvarint()
	}
	if flags&flagFreed != 0 {
		l.freed = f.Uvarint()
	}

	l.trimmedWallMS = int64(f.Optional())
	l.storesExtent = len(f.Rest) > 0
	if l.storesExtent {
		l.extent = decodeExtent(&f)
		l.backlog = decodeBacklog(&f)
	}

	if f.Bad || len(f.Rest) > 0 || l.storesExtent && !l.extentFits() {
		return false
	}
	l.setName(name)
	return true
}

// Open decodes the stored record of a room. The result belongs to no Set, so it can only be inspected.
func Open(key, value []byte) (*Log, error) {
	content, err := machine.OpenValue(key, value)
	if err != nil {
		return nil, err
	}
	l := &Log{}
	if !l.decodeRecord(string(key[1:]), content) {
		return nil, fmt.Errorf("stored room %q: %w", key[1:], machine.ErrCorrupt)
	}
	return l, nil
}

// Rebase shifts the epoch in the record of a room.
func Rebase(_, content []byte, by uint64) ([]byte, bool) {
	f := keyspace.Fields{Rest: content}
	epoch := f.Uvarint()
	return append(keyspace.Uvarints(epoch+by), f.Rest...), !f.Bad
}
