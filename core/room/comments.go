package room

import (
	"crypto/sha256"
	"encoding/binary"
	"strconv"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A track has an index of its comments by position. A pair of the index follows from one record alone. It is written with
// that record, never changes, and is deleted with the record's block. It has no text, so erasure has one place to visit.
// See docs/adr/0063-a-track-is-a-room-with-an-index.md.

// The parts of an index key after the room key, in bytes.
const (
	positionLen = 4
	identityLen = 8
	commentKey  = positionLen + identityLen + 8
)

// commentsPerBlock is how many deleted pairs of an index count as one block for the budget of a sweep.
const commentsPerBlock = 8

// A comment is a message with a position.
type comment struct {
	protocol.Place
	seq    uint64
	sender []byte
}

// commentIn reads a record of a room. It saves the work if the room has no index.
func commentIn(seq uint64, record []byte, indexed bool) (c comment, ok bool) {
	if !indexed {
		return c, false
	}
	body, _ := protocol.RecordBody(record)
	return commentOf(seq, body)
}

func commentOf(seq uint64, body []byte) (comment, bool) {
	place, ok := protocol.PlaceOf(body)
	return comment{place, seq, protocol.BodySender(body)}, ok
}

// appendKey appends the comment's key. The id of a comment that was not imported is its seq, as in an export. So an
// import of a track's own export adds nothing.
func (c *comment) appendKey(dst []byte, path string) []byte {
	identity := append(append(make([]byte, 0, 256), c.sender...), 0)
	if identity = append(identity, c.ID...); len(c.ID) == 0 {
		identity = strconv.AppendUint(identity, c.seq, 10)
	}
	sum := sha256.Sum256(identity)
	return binary.BigEndian.AppendUint64(append(appendPosition(dst, path, c.AtMS), sum[:identityLen]...), c.seq)
}

func appendPosition(dst []byte, path string, atMS uint32) []byte {
	return binary.BigEndian.AppendUint32(append(append(dst, keyComment), path...), atMS)
}

func (c *comment) appendValue(dst []byte, shadow bool) []byte {
	if shadow {
		return append(append(dst, 1), c.sender...)
	}
	return append(append(dst, 0), c.sender...)
}

// indexComment adds a publish with a position to the room's index.
func (s *Shard) indexComment(r *room, seq uint64, p *rpc.PublishView) {
	c, _ := commentOf(seq, p.Body)
	r.indexed = true
	s.key, s.value = c.appendKey(s.key[:0], r.path), c.appendValue(machine.BeginValue(s.value), p.Verdict == rpc.VerdictShadow)
	s.batch.Set(s.key, machine.EndValue(s.key, s.value))
}

// answerImported answers the import of a comment that the room has, even as a tombstone, and reports whether it does.
// The keys know the recent comments, and the index those of cold blocks. Replicas differ in how much more of the index
// is stored, so that part must not count. A comment that retention has removed must wait until its key expires.
func (s *Shard) answerImported(l *lane, r *room, h keyHash, c comment, res *rpc.Result) bool {
	seq, _, ok := r.keys.find(&h)
	if ok && seq < r.first {
		wait := r.timeOf(seq, s.time) + keyWindowMS + 1 - s.time
		if wait > 0 {
			res.Code, res.RetryAfterMs = uint32(protocol.KeysFull), uint64(wait)
			s.hold(l, r.name)
		}
		return wait > 0
	}
	if !ok && r.indexed && r.oldest != 0 && r.first < r.keys.first {
		key := c.appendKey(nil, r.path)
		prefix := key[: len(key)-8 : len(key)-8]
		s.fail(s.store.Scan(binary.BigEndian.AppendUint64(prefix, r.first), binary.BigEndian.AppendUint64(prefix, r.keys.first), false, func(k, _ []byte) bool {
			seq, ok = binary.BigEndian.Uint64(k[len(prefix):]), true
			return false
		}))
	}
	if ok {
		res.Seq, res.Duplicate = seq, true
	}
	return ok
}

// forgetComments deletes the index of a cold block. It returns what that counts for the budget of a sweep.
func (s *Shard) forgetComments(r *room, b blockInfo) int {
	if !r.indexed {
		return 0
	}
	s.readRecords(r, b.first, func(seq uint64, _ protocol.RecordMark, record []byte) {
		if c, ok := commentIn(seq, record, true); ok {
			s.batch.Delete(c.appendKey(nil, r.path))
		}
	})
	return int(b.count) / commentsPerBlock
}
