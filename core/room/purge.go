package room

import (
	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A purge retracts everything that a user has written in a room so far. It would take Apply too long to look
// for these messages, so it stores a rule: messages of this user before seq N are retracted, where N is the seq of the
// purge. History applies the rule to the records that it reads. The rule is deleted with the purge's own block, when all
// blocks before it are gone.

// purges reports whether a moderation retracts everything that its user has written. At level 1 it never does:
// replicas of the first release ignore the field.
func (s *Shard) purges(m *rpc.Moderate) bool {
	return s.Level() >= rpc.LevelPurge && rpc.Purges(m) && (m.Action == protocol.Purge || m.Action == protocol.Ban)
}

// banAndPurge does both or nothing. A room that does not exist has only copies to purge.
func (s *Shard) banAndPurge(m *rpc.Moderate, res *rpc.Result) protocol.Code {
	r := s.rooms[m.Room]
	if r != nil {
		if code := s.mayRetract(r, res); code != protocol.OK {
			return code
		}
	}
	if code := s.sanction(m); code != protocol.OK {
		return code
	}
	if r == nil {
		s.afterPurge(m)
		return protocol.OK
	}
	code := s.purge(m, res)
	if res.Duplicate { // the ban begins now, not with the earlier purge
		res.TimeMs = s.day.Of(s.time)
	}
	return code
}

// purge appends the message that retracts all earlier ones of a user.
func (s *Shard) purge(m *rpc.Moderate, res *rpc.Result) protocol.Code {
	r := s.rooms[m.Room]
	if r == nil {
		s.afterPurge(m)
		return protocol.NotFound
	}
	if by := max(s.purgedBy(r, m.User), r.deleted); by != 0 && by == r.head { // nothing was written since, but something may be held
		s.afterPurge(m)
		return s.answerRepeated(r, by, res)
	}
	if code := s.mayRetract(r, res); code != protocol.OK {
		return code
	}
	mark := protocol.RecordMark{Retracts: m.Seq, Purge: m.User}
	if m.Seq < r.first || m.Seq > r.head || s.retractedBy(r, m.Seq) != 0 || s.isRetraction(r, m.Seq) {
		mark.Retracts = r.head + 1 // itself: see protocol.RecordMark
	}
	res.Seq = s.appendRetraction(r, m, mark, hashRetraction("purge", r.epoch, r.head+1))
	r.entry.retractions.purged[m.User] = res.Seq
	s.put(purgeKey(r.path, m.User), uvarint(res.Seq))
	s.record(&rpc.Moderate{Room: m.Room, Actor: m.Actor, Rank: m.Rank, Action: protocol.Purge, User: m.User, Reason: m.Reason})
	s.afterPurge(m)
	return protocol.OK
}

func purgeKey(path, user string) []byte {
	return append(append([]byte{keyPurge}, path...), user...)
}

// purgedBy returns the seq of the latest purge of a user's messages; 0: none.
func (s *Shard) purgedBy(r *room, user string) uint64 {
	if x := r.entry.retractions; x != nil && x.purged[user] != 0 {
		return x.purged[user]
	}
	if by := s.readNumber(purgeKey(r.path, user)); r.oldest != 0 && by >= r.oldest {
		return by
	}
	return 0 // the store may still have a rule that was deleted
}

// forgetPurges deletes the rules of the purges in a block that is deleted, unless a later purge has replaced them.
func (s *Shard) forgetPurges(r *room, b blockInfo) {
	s.readRecords(r, b.first, func(seq uint64, mark protocol.RecordMark, _ []byte) {
		if mark.Purge != "" && s.purgedBy(r, mark.Purge) == seq {
			s.batch.Delete(purgeKey(r.path, mark.Purge))
		}
	})
}

// purged holds a room's rules: the seq of the latest purge, by user. It is nil if there are none.
type purged map[string]uint64

// covers reports whether a record was purged.
func (p purged) covers(seq uint64, record []byte) bool {
	return len(p) > 0 && seq < max(p[string(protocol.RecordSender(record))], p[protocol.PurgeAll])
}

// readPurged reads the rules of a room.
func readPurged(r machine.Reader, info Info, path []byte) (purged, *protocol.Error) {
	var out purged
	var bad *protocol.Error
	prefix := append([]byte{keyPurge}, path...)
	err := r.Scan(prefix, machine.PrefixEnd(prefix), false, func(k, v []byte) bool {
		content, err := machine.OpenValue(k, v)
		f := fields{b: content}
		by := f.uvarint()
		if err != nil || f.bad {
			bad = damaged(info, info.First)
			return false
		}
		if out == nil {
			out = make(purged)
		}
		out[string(k[len(prefix):])] = by
		return true
	})
	if err != nil {
		return nil, protocol.Errorf(protocol.Unavailable, "read history: %v", err)
	}
	return out, bad
}

// Wrote reports whether a room stores a message of a user that no purge has retracted yet. That includes messages which
// have left the history but are kept for webhooks. If there is no such message, it reads all of the room's blocks.
func Wrote(r machine.Reader, info Info, user string) (found bool, err *protocol.Error) {
	rules, err := readPurged(r, info, roomPath(info.Epoch, info.Room))
	if err != nil {
		return false, err
	}
	from := max(rules[user], rules[protocol.PurgeAll]) + 1
	err = scan(r, info, 0, info.Head, true, func(b block) (bool, *protocol.Error) {
		if b.last() < from {
			return false, nil
		}
		if protocol.ForEachRecord(b.records, func(seq uint64, _ int64, record []byte) bool {
			found = seq >= from && string(protocol.RecordSender(record)) == user
			return !found
		}) != nil {
			return false, damaged(info, b.first)
		}
		return !found, nil
	})
	return found, err
}
