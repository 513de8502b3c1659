package msglog

import (
	"crypto/sha256"
	"sort"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	// MaxKeys bounds the message keys that a room remembers. A further publish is refused until the oldest key
	// expires, because no key is evicted early.
	MaxKeys = 1 << 20
	// MaxWindowBytes bounds the memory for the key windows of all rooms of a shard. A further publish is refused
	// (overloaded) until keys expire. It is enough for 65,000 messages a second in quiet rooms, and 120,000 in busy ones.
	MaxWindowBytes = 1 << 30
	// What MaxWindowBytes counts for each message and for each block, with the unused parts of queues and tables.
	keyMemory, blockMemory = 72, 64
)

// keyWindowMS is how long a message key is remembered. When time > record time + keyWindowMS, the key is evicted,
// and the record may be deleted.
const keyWindowMS = int64(protocol.KeyWindow / 1e6)

// KeyHash identifies a pair of user and message key. It is half of a SHA-256, because a user who could find
// collisions could suppress the messages of other users.
type KeyHash [16]byte

// HashKey hashes a user's message key.
func (s *Set) HashKey(user, id []byte) KeyHash {
	s.scratch = append(s.scratch[:0], byte(len(user)))
	s.scratch = append(append(s.scratch, user...), id...)
	sum := sha256.Sum256(s.scratch)
	return KeyHash(sum[:16])
}

// Known describes a message whose key has not expired.
type Known struct {
	Seq      uint64
	TimeMS   int64 // wall-clock time
	BodyHash uint64
	Masked   bool
}

// Lookup finds the message with a key that has not expired.
func (l *Log) Lookup(h KeyHash) (Known, bool) {
	seq, body, ok := l.keys.find(&h)
	if !ok || l.KeyTTL(seq) <= 0 {
		return Known{}, false
	}

	known := Known{Seq: seq, TimeMS: l.tx.WallTimeMS(), BodyHash: body, Masked: l.keys.isMasked(seq)}
	if b := l.blockOf(seq); b != nil {
		known.TimeMS = b.wallMS
	}
	return known, true
}

// FindKey returns the seq of a key that is still in memory, even if it has expired, or 0.
func (l *Log) FindKey(h KeyHash) uint64 {
	seq, _, _ := l.keys.find(&h)
	return seq
}

// KeyTTL returns how long it takes until the key of a message expires, in ms. The key must be in memory.
func (l *Log) KeyTTL(seq uint64) int64 { return l.timeOf(seq, l.tx.Time) + keyWindowMS + 1 - l.tx.Time }

// CheckSpace returns OK if a message can be appended. Otherwise wait says when to retry, in ms.
func (l *Log) CheckSpace() (code protocol.Code, wait int64) {
	switch {
	case l.head >= protocol.MaxSeq:
		return protocol.Overloaded, 0
	case l.keys.len() >= l.set.KeyLimit:
		return protocol.KeysFull, l.KeyTTL(l.keys.first)
	}
	return protocol.OK, 0
}

// Memory returns the bytes of all outlines, and of all key windows.
func (s *Set) Memory() (outlines, windows int) { return s.outlineBytes, s.windowBytes }

// WindowFull reports whether the keys of all logs have reached their memory limit.
func (s *Set) WindowFull() bool {
	return s.windowBytes >= s.WindowLimit && s.tx.Level >= rpc.LevelColdHistory
}

// memory returns what a block of the key window counts for MaxWindowBytes.
func (b blockInfo) memory() int { return blockMemory + keyMemory*int(b.count) }

// blockOf returns the block that contains seq, or nil if seq was just appended. seq must not be cold.
func (l *Log) blockOf(seq uint64) *blockInfo {
	n := l.blocks.Len()
	if n == 0 {
		return nil
	}

	// Every block has at least one record, so seq is in block i or in an earlier one. In a quiet room every block has
	// exactly one, and no search is needed.
	i := int(min(seq-min(seq, l.blocks.At(0).first), uint64(n-1)))
	if l.blocks.At(i).first > seq {
		i = sort.Search(i, func(i int) bool { return l.blocks.At(i).last() >= seq })
	}
	if l.blocks.At(i).last() < seq {
		return nil
	}
	return l.blocks.At(i)
}

// timeOf returns when seq was committed. It must not be cold.
func (l *Log) timeOf(seq uint64, now int64) int64 {
	if b := l.blockOf(seq); b != nil {
		return b.time
	}
	return now
}
