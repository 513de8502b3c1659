package room

import (
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// A retraction is a message in the room's log that refers to an earlier one. The stored block of the earlier message
// does not change, except in the rooms of erasing.go. A separate tombstone record hides its content from the history. The tombstone is deleted together
// with the block, so a reader that finds the block also finds the tombstone.

// retractions holds a room's retractions by the entry that is being applied. Earlier ones are only in the store, because
// such an entry is written before the next one is applied.
type retractions struct {
	by     map[uint64]uint64 // seq of the retraction, by the seq of the retracted message
	seqs   []uint64          // of all retractions, ascending; purges too
	purged map[string]uint64 // seq of the latest purge, by user
}

// retractedBy returns the seq of the message that has retracted seq; 0: none, or the block of seq was deleted.
func (s *Shard) retractedBy(r *room, seq uint64) uint64 {
	if x := r.entry.retractions; x != nil && x.by[seq] != 0 {
		return x.by[seq]
	}
	if r.oldest == 0 || seq < max(r.oldest, r.unretracted) || seq > r.head {
		return 0
	}
	return s.readNumber(tombstoneKey(r.path, seq))
}

// retraction reports whether a message is a retraction, and then its time of day.
func (s *Shard) retraction(r *room, seq uint64) (day int64, ok bool) {
	if m := r.entry.block; m != nil && seq >= m.first {
		if x := r.entry.retractions; x != nil {
			_, ok = slices.BinarySearch(x.seqs, seq)
		}
		return s.day.Of(s.time), ok
	}
	if r.oldest == 0 || seq < r.oldest || seq > r.head || seq >= r.keys.first && !r.blockOf(seq).retracts {
		return 0, false
	}
	s.readRecords(r, seq, func(at uint64, mark protocol.RecordMark, record []byte) {
		if at == seq {
			day, ok = protocol.RecordTime(record), mark.Retracts != 0
		}
	})
	return day, ok
}

func (s *Shard) isRetraction(r *room, seq uint64) bool {
	_, ok := s.retraction(r, seq)
	return ok
}

// answerRepeated answers a retraction that the message by has already made.
func (s *Shard) answerRepeated(r *room, by uint64, res *rpc.Result) protocol.Code {
	res.TimeMs, _ = s.retraction(r, by)
	res.Seq, res.Duplicate = by, true
	return protocol.OK
}

// retract appends the message that retracts another one.
func (s *Shard) retract(m *rpc.Moderate, res *rpc.Result) protocol.Code {
	r := s.rooms[m.Room]
	if s.retractPin(r, m) {
		return protocol.OK
	}
	if r == nil {
		return protocol.NotFound
	}
	if by := s.retractedBy(r, m.Seq); by != 0 {
		return s.answerRepeated(r, by, res)
	}
	switch {
	case m.Seq == 0 || s.isRetraction(r, m.Seq):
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
	if m.Action != rpc.ActionRetractOwn { // members could flood the audit log
		s.record(m)
	}
	s.afterRetraction(r, m)
	return protocol.OK
}

// retractPin removes a pinned message that has outlasted the history or the room, which may be nil. It reports whether
// the command was about that message.
func (s *Shard) retractPin(r *room, m *rpc.Moderate) (removed bool) {
	if r != nil && m.Seq >= r.first {
		return false
	}
	own := m.Action == rpc.ActionRetractOwn
	s.unpin(m.Room, func(pin *wire.Message, createdIn int64) bool {
		removed = pin.Seq == m.Seq && (r == nil || createdIn == r.created) && (!own || pin.Sender == m.Actor)
		return removed
	})
	if removed && !own {
		s.record(m)
	}
	return removed
}

// retractOwn retracts a message for its author.
func (s *Shard) retractOwn(m *rpc.Moderate, res *rpc.Result) protocol.Code {
	switch r := s.rooms[m.Room]; {
	case s.retractPin(r, m):
		return protocol.OK
	case r != nil && m.Seq < r.first:
		return protocol.Trimmed
	case r == nil || r.epoch != m.Epoch:
		return protocol.NotFound
	case m.Message.GetSender() != m.Actor || m.Message.GetSeq() != m.Seq:
		return protocol.Forbidden
	}
	m.Name, m.Reason = "", "" // everybody would get them, and the filter has not seen them
	return s.retract(m, res)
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
	if r.entry.retractions == nil {
		r.entry.retractions = &retractions{by: map[uint64]uint64{}, purged: map[string]uint64{}}
	}
	x := r.entry.retractions
	x.seqs = append(x.seqs, by)
	s.deferred.urgent = true
	if mark.Purge != "" {
		s.planErasing(r, 1, by-1)
	} else {
		s.planErasing(r, mark.Retracts, mark.Retracts)
	}
	if mark.Retracts != by {
		x.by[mark.Retracts] = by
		r.unretracted = min(r.unretracted, mark.Retracts)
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

// forgetRetractions deletes the tombstones of a block that is deleted, and the rules of its purges.
func (s *Shard) forgetRetractions(r *room, b blockInfo) {
	if b.retracts {
		s.forgetPurges(r, b)
	}
	if b.last() < r.unretracted {
		return
	}
	var seqs []uint64 // the block's tombstones, and at least the next one after them
	s.fail(s.store.Scan(tombstoneKey(r.path, b.first), tombstoneKey(r.path, r.head+1), false, func(k, _ []byte) bool {
		seqs = append(seqs, binary.BigEndian.Uint64(k[len(k)-8:]))
		return seqs[len(seqs)-1] <= b.last()
	}))
	if x := r.entry.retractions; x != nil {
		seqs = slices.AppendSeq(seqs, maps.Keys(x.by))
	}
	r.unretracted = protocol.MaxSeq + 1
	for _, seq := range seqs {
		if seq > b.last() {
			r.unretracted = min(r.unretracted, seq)
		} else if seq >= b.first {
			s.batch.Delete(tombstoneKey(r.path, seq))
		}
	}
}

// applyTombstones replaces the retracted records of a page with tombstones. r must be the snapshot from which the
// page was read.
func applyTombstones(r machine.Reader, info Info, page *Page) *protocol.Error {
	if page.Count == 0 {
		return nil
	}
	path := roomPath(info.Epoch, info.Room)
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
