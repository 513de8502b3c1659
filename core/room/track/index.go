// Package track indexes the comments of a video by their position, and reads them by position.
//
// An index entry follows from one message alone. It is written with that message, never changes, and is deleted with the
// message's block. It has no text, so erasure has one place to visit. See docs/adr/0063-a-track-is-a-room-with-an-index.md.
package track

import (
	"crypto/sha256"
	"encoding/binary"
	"strconv"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/core/room/msglog"
	"github.com/barrage-im/barrage/core/room/txn"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// An Index maintains the index entries of a shard. They are only in the store.
type Index struct{ tx *txn.Tx }

// NewIndex returns the index in the store of tx.
func NewIndex(tx *txn.Tx) *Index { return &Index{tx: tx} }

// Add indexes the newest message of a log, which is the publish p and has a position.
func (idx *Index) Add(l *msglog.Log, p *rpc.PublishView) {
	tx := idx.tx
	c, _ := commentOf(l.Head(), p.Body)
	l.MarkIndexed()
	tx.Key = c.appendKey(tx.Key[:0], l.Path())
	tx.Value = c.appendValue(machine.BeginValue(tx.Value), p.Verdict == rpc.VerdictShadow)
	tx.Batch.Set(tx.Key, machine.EndValue(tx.Key, tx.Value))
}

// FindImported returns the seq of an imported comment that the log already has, even as a tombstone, or 0. If retention
// has removed the comment but its message key is still remembered, the import must wait for waitMS, until the key expires.
func (idx *Index) FindImported(l *msglog.Log, keyHash msglog.KeyHash, place protocol.Place, sender []byte) (seq uint64, waitMS int64) {
	// The message keys of recent comments are in memory.
	switch recentSeq := l.FindKey(keyHash); {
	case recentSeq >= l.First():
		return recentSeq, 0
	case recentSeq != 0:
		return 0, max(l.KeyTTL(recentSeq), 0)
	}

	// An older comment is in the stored index, whose keys end with the seq.
	from, to := l.IndexedRange()
	if from >= to {
		return 0, 0
	}
	lo, hi := comment{place, from, sender}, comment{place, to, sender}
	idx.tx.Fail(idx.tx.Store.Scan(lo.appendKey(nil, l.Path()), hi.appendKey(nil, l.Path()), false /* reverse */, func(key, _ []byte) bool {
		seq = binary.BigEndian.Uint64(key[len(key)-8:])
		return false
	}))
	return seq, 0
}

// EntryOf is the msglog.Indexer of tracks.
func EntryOf(path string, seq uint64, mark protocol.RecordMark, record []byte) (key, content []byte) {
	body, _ := protocol.RecordBody(record)
	c, ok := commentOf(seq, body)
	if !ok {
		return nil, nil
	}
	return c.appendKey(nil, path), c.appendValue(nil, mark.Shadow)
}

// The parts of an index key after the room key, in bytes: the position in the video, a hash of sender and id, and the seq.
const (
	positionLen = 4
	identityLen = 8
	commentKey  = positionLen + identityLen + 8
)

// A comment is a message with a position.
type comment struct {
	protocol.Place
	seq    uint64
	sender []byte
}

func commentOf(seq uint64, body []byte) (comment, bool) {
	place, ok := protocol.PlaceOf(body)
	return comment{place, seq, protocol.BodySender(body)}, ok
}

// appendKey appends the comment's key. The id of a comment that was not imported is its seq, as in an export. So an
// import of a track's own export adds nothing.
func (c *comment) appendKey(dst []byte, path string) []byte {
	// The identity is the sender, a zero byte as a separator, and the id.
	identity := append(append(make([]byte, 0, 256), c.sender...), 0)
	identity = append(identity, c.ID...)
	if len(c.ID) == 0 {
		identity = strconv.AppendUint(identity, c.seq, 10)
	}
	sum := sha256.Sum256(identity)

	dst = appendPosition(dst, path, c.AtMS)
	dst = append(dst, sum[:identityLen]...)
	return binary.BigEndian.AppendUint64(dst, c.seq)
}

func appendPosition(dst []byte, path string, atMS uint32) []byte {
	return binary.BigEndian.AppendUint32(append(append(dst, keyspace.Comment), path...), atMS)
}

func (c *comment) appendValue(dst []byte, shadow bool) []byte {
	if shadow {
		return append(append(dst, 1), c.sender...)
	}
	return append(append(dst, 0), c.sender...)
}
