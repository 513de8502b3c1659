package room

import (
	"crypto/sha256"
	"encoding/binary"
	"sort"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A retraction is a message in the room's log that refers to an earlier one. The stored block of the earlier message
// does not change. A separate tombstone record hides its content from the history. The tombstone is deleted together
// with the block, so a reader that finds the block also finds the tombstone.

// retractions holds the retractions of one room. It is nil for rooms without any.
type retractions struct {
	by   map[uint64]uint64 // seq of the retraction, by the seq of the retracted message, if that one is in the blocks
	seqs queue[uint64]     // seqs of all retractions in the blocks, ascending; purges too

	purged map[string]uint64 // seq of the latest purge in the blocks, by user

	loaded int // number of tombstones and rules of purges that Load has found
}

// retractedBy returns the seq of the message that has retracted seq.
func (r *room) retractedBy(seq uint64) (by uint64, ok bool) {
	if r.retractions == nil {
		return 0, false
	}
	by, ok = r.retractions.by[seq]
	return by, ok
}

// retracts reports whether a message is a retraction.
func (r *room) retracts(seq uint64) bool {
	if r.retractions == nil {
		return false
	}
	q := &r.retractions.seqs
	i := sort.Search(q.len(), func(i int) bool { return *q.at(i) >= seq })
	return i < q.len() && *q.at(i) == seq
}

// addRetraction records that message by has retracted message seq. seq is by for a purge that names no message, and 0
// for a message whose block was deleted.
func (r *room) addRetraction(seq, by uint64) {
	if r.retractions == nil {
		r.retractions = &retractions{by: make(map[uint64]uint64)}
	}
	if seq != by && seq != 0 {
		r.retractions.by[seq] = by
	}
	r.retractions.seqs.push(by)
}

// retract appends the message that retracts another one.
func (s *Shard) retract(m *rpc.Moderate, res *rpc.Result) protocol.Code {
	r := s.rooms[m.Room]
	if r == nil {
		return protocol.NotFound
	}
	if by, ok := r.retractedBy(m.Seq); ok {
		res.Seq, res.TimeMs, res.Duplicate = by, r.dayOf(by, s.day.Of(s.time)), true
		return protocol.OK
	}
	switch {
	case m.Seq == 0 || r.retracts(m.Seq):
		return protocol.BadArgument
	case m.Seq > r.head:
		return protocol.Future
	case m.Seq < r.first:
		return protocol.Trimmed
	case m.DeadlineMs != 0 && s.time > m.DeadlineMs:
		return protocol.Expired
	}
	if code := s.mayRetract(r, res); code != protocol.OK {
		return code
	}
	res.Seq = s.appendRetraction(r, m, protocol.RecordMark{Retracts: m.Seq}, hashRetraction("retract", r.epoch, m.Seq))
	s.record(m)
	return protocol.OK
}

// mayRetract returns OK if the room can take a further retraction.
func (s *Shard) mayRetract(r *room, res *rpc.Result) protocol.Code {
	switch {
	case r.head >= protocol.MaxSeq:
		return protocol.Overloaded
	case r.keys.len() >= s.limits.keys:
		res.RetryAfterMs = uint64(s.keysWait(r))
		return protocol.KeysFull
	}
	return protocol.OK
}

// appendRetraction appends a retraction, and stores the tombstone of the message in its mark. It returns its seq.
func (s *Shard) appendRetraction(r *room, m *rpc.Moderate, mark protocol.RecordMark, h keyHash) uint64 {
	s.touch(r)
	if r.entry.block == nil {
		s.beginBlock(r)
	}
	body := protocol.AppendBody(nil, m.Actor, m.Name, "", m.Reason, nil)
	by := r.append(s.time, s.day.Of(s.time), h, protocol.BodyHash(body), &mark, body)
	r.addRetraction(mark.Retracts, by)
	if mark.Retracts != by {
		s.put(tombstoneKey(r.path, mark.Retracts), uvarint(by))
	}
	return by
}

// hashRetraction returns the hash that represents a retraction among the room's message keys. For the kind "retract",
// seq is that of the retracted message; for "purge", it is that of the purge. The hash cannot equal a user's key,
// because those begin with the length of a name, which is not 0.
func hashRetraction(kind string, epoch, seq uint64) keyHash {
	b := append(make([]byte, 1, 32), kind...)
	b = binary.BigEndian.AppendUint64(b, epoch)
	sum := sha256.Sum256(binary.BigEndian.AppendUint64(b, seq))
	return keyHash(sum[:16])
}

func tombstoneKey(path string, seq uint64) []byte {
	return binary.BigEndian.AppendUint64(append([]byte{keyTombstone}, path...), seq)
}

// forgetRetractions removes the retractions that are no longer needed after a block was deleted.
func (r *room) forgetRetractions(b machine.Batch, block blockInfo) {
	x := r.retractions
	if x == nil {
		return
	}
	found := false
	for seq := block.first; seq <= block.last() && len(x.by) > 0; seq++ {
		if _, ok := x.by[seq]; ok {
			delete(x.by, seq)
			found = true
		}
	}
	if found {
		b.DeleteRange(tombstoneKey(r.path, block.first), tombstoneKey(r.path, block.last()+1))
	}
	if n := sort.Search(x.seqs.len(), func(i int) bool { return *x.seqs.at(i) > block.last() }); n > 0 {
		x.seqs.pop(n)
		r.forgetPurges(b, block.last())
	}
	if len(x.by) == 0 && x.seqs.len() == 0 {
		r.retractions = nil
	}
}

// loadRetraction adds the retraction in a stored record. loadTombstone and loadPurge then check that what it has
// stored exists.
func (r *room) loadRetraction(seq uint64, mark protocol.RecordMark) {
	if mark.Retracts < r.blocks.at(0).first {
		mark.Retracts = 0
	}
	r.addRetraction(mark.Retracts, seq)
	if mark.Purge != "" {
		r.addPurge(mark.Purge, seq)
	}
}

func (s *Shard) loadTombstone(k, v []byte) bool {
	r, rest := s.roomOfKey(k)
	if r == nil || len(rest) != 8 {
		return false
	}
	f := fields{b: v}
	by, ok := r.retractedBy(binary.BigEndian.Uint64(rest))
	if !ok || by != f.uvarint() || f.bad {
		return false
	}
	r.retractions.loaded++
	return true
}

// applyTombstones replaces the retracted records of a page with tombstones. r must be the snapshot from which the
// page was read.
func applyTombstones(r machine.Reader, info Info, page *Page) *protocol.Error {
	if page.Count == 0 {
		return nil
	}
	path := appendRoomKey(nil, info.Epoch, info.Room)
	gone, bad := readTombstones(r, info, path, page)
	if bad != nil {
		return bad
	}
	rules, bad := readPurged(r, info, path)
	if bad != nil || gone == nil && rules == nil {
		return bad
	}
	records := make([]byte, 0, len(page.Records))
	err := protocol.ForEachRecord(page.Records, func(seq uint64, _ int64, record []byte) bool {
		var err error
		switch {
		case rules.covers(seq, record):
			records, err = protocol.AppendPurged(records, record)
		case gone[seq]:
			records, err = protocol.AppendTombstone(records, record)
		default:
			records = append(records, record...)
		}
		if err != nil {
			bad = damaged(info, seq)
		}
		return bad == nil
	})
	if err != nil && bad == nil {
		bad = damaged(info, page.Start)
	}
	page.Records = records
	return bad
}

// readTombstones returns the seqs of a page's messages that were retracted one by one; nil: none.
func readTombstones(r machine.Reader, info Info, path []byte, page *Page) (gone map[uint64]bool, bad *protocol.Error) {
	err := r.Scan(tombstoneKey(string(path), page.Start), tombstoneKey(string(path), page.Start+uint64(page.Count)), false, func(k, v []byte) bool {
		seq := binary.BigEndian.Uint64(k[len(k)-8:])
		if _, err := machine.OpenValue(k, v); err != nil {
			bad = damaged(info, seq)
			return false
		}
		if gone == nil {
			gone = make(map[uint64]bool)
		}
		gone[seq] = true
		return true
	})
	if err != nil {
		return nil, protocol.Errorf(protocol.Unavailable, "read history: %v", err)
	}
	return gone, bad
}
