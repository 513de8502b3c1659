package room

import (
	"encoding/binary"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	// MaxKeys bounds the message keys that a room remembers. A further publish is refused until the oldest key
	// expires, because no key is forgotten early.
	MaxKeys = 1 << 20
	// roomsWait is when a client should retry if the shard has no space for a new room, in ms.
	roomsWait = 1000
	// bodyOverhead is the size that a body may have in addition to text and data: the fields sender, name and kind,
	// and the tags and lengths of all five fields.
	bodyOverhead = protocol.MaxUser + protocol.MaxName + protocol.MaxKind + 5*4
)

// publish is a decoded rpc.Publish. Its slices refer to the payload.
type publish struct {
	room, user, key, body []byte
	deadline              int64
	rank, verdict         uint64
	origin                uint64
}

// verdictShadow is the highest filter verdict in a publish: only the sender and moderators see the message.
const verdictShadow = 3

var (
	shadowMark    = protocol.RecordMark{Shadow: true}
	moderatorMark = protocol.RecordMark{Moderator: true}
)

// decode returns false for a body that no edge sends: with an unknown, truncated or invalid field.
func (p *publish) decode(b []byte) bool {
	*p = publish{}
	for len(b) > 0 {
		tag := b[0]
		v, n := binary.Uvarint(b[1:])
		if n <= 0 {
			return false
		}
		b = b[1+n:]
		if tag&7 == byte(protowire.VarintType) {
			switch tag >> 3 {
			case 5:
				p.deadline = int64(v)
			case 6:
				p.rank = v
			case 7:
				p.verdict = v
			case 8: // the filter set's version is only for readers of the log
			case 9:
				p.origin = v
			default:
				return false
			}
			continue
		}
		if v > uint64(len(b)) {
			return false
		}
		field := b[:v]
		b = b[v:]
		switch tag {
		case 1<<3 | byte(protowire.BytesType):
			p.room = field
		case 2<<3 | byte(protowire.BytesType):
			p.user = field
		case 3<<3 | byte(protowire.BytesType):
			p.key = field
		case 4<<3 | byte(protowire.BytesType):
			p.body = field
		default:
			return false
		}
	}
	return validName(p.room, protocol.MaxRoomName) && validName(p.user, protocol.MaxUser) && validName(p.key, protocol.MaxKey) &&
		p.rank <= uint64(rpc.Rank_OWNER) && p.verdict <= verdictShadow && protocol.PlainBody(p.body)
}

func validName[T string | []byte](name T, limit int) bool {
	return len(name) > 0 && len(name) <= limit && utf8.Valid([]byte(name))
}

// publish applies a Publish command of a lane. It first checks whether the message is already stored. Then it returns
// that outcome, even if the publish would be refused now.
func (s *Shard) publish(l *lane, body []byte, res *rpc.Result) {
	p := &s.pub
	if !p.decode(body) {
		res.Code = uint32(protocol.BadCommand)
		return
	}
	var h keyHash
	h, s.scratch = hashKey(s.scratch, p.user, p.key)
	bodyHash := p.origin
	if bodyHash == 0 {
		bodyHash = protocol.BodyHash(p.body)
	}

	r := s.last
	if r == nil || r.name != string(p.room) {
		r = s.rooms[string(p.room)]
		s.last = r
	}
	if r != nil {
		s.touch(r)
		res.Epoch, res.SlowModeMs = r.epoch, r.mod.slow()
		if seq, body, ok := r.lookup(h, s.time); ok {
			res.Seq, res.TimeMs = seq, r.dayOf(seq, s.day.Of(s.time))
			if res.Duplicate = body == bodyHash; !res.Duplicate {
				res.Code = uint32(protocol.KeyConflict)
			}
			return
		}
	}
	if p.deadline != 0 && s.time > p.deadline {
		res.Code = uint32(protocol.Expired)
		return
	}
	var policy *rpc.Policy
	var mod *moderation
	if r != nil {
		policy, mod = r.policy.Policy, r.mod
	} else {
		policy, mod = s.table.match(string(p.room)).Policy, s.moderated[string(p.room)]
		res.SlowModeMs = mod.slow()
	}
	if code, left := s.sanctioned(mod, p); code != protocol.OK {
		res.Code, res.RetryAfterMs = uint32(code), uint64(left)
		return
	}
	if len(p.body) > int(policy.MessageBytes)+bodyOverhead {
		res.Code = uint32(protocol.TooLarge)
		return
	}
	if l.holds(p.room) {
		res.Code = uint32(protocol.OutOfOrder)
		return
	}
	if r == nil {
		name := string(p.room)
		if r = s.makeRoom(name); r == nil {
			res.Code, res.RetryAfterMs = uint32(protocol.Overloaded), roomsWait
			s.hold(l, name)
			return
		}
		s.touch(r)
		res.Epoch = r.epoch
	}
	if code, wait := s.refuse(r); code != protocol.OK {
		res.Code, res.RetryAfterMs = uint32(code), uint64(max(wait, 1))
		s.hold(l, r.name)
		return
	}
	r.tokens -= 1000
	if r.entry.block == nil {
		s.beginBlock(r)
	}
	var mark *protocol.RecordMark
	if p.verdict == verdictShadow {
		mark = &shadowMark
	} else if p.rank >= uint64(rpc.Rank_MODERATOR) && s.Level() >= rpc.LevelSamples {
		mark = &moderatorMark
	}
	res.TimeMs = s.day.Of(s.time)
	res.Seq = r.append(s.time, res.TimeMs, h, bodyHash, mark, p.body)
}

// keysWait returns how long it takes until a room forgets its oldest key, in ms.
func (s *Shard) keysWait(r *room) int64 {
	return r.timeOf(r.keys.first, s.time) + keyWindowMS + 1 - s.time
}

// refuse returns the reason why a room accepts no publish at the moment, and for how long, in ms.
func (s *Shard) refuse(r *room) (code protocol.Code, wait int64) {
	switch {
	case r.head >= protocol.MaxSeq:
		return protocol.Overloaded, 0
	case r.keys.len() >= s.limits.keys:
		return protocol.KeysFull, s.keysWait(r)
	}
	rate, full := int64(r.policy.PublishRate), 1000*int64(r.policy.PublishBurst)
	if gone := s.time - r.tokensAt; gone > full/rate {
		r.tokens = full
	} else {
		r.tokens = min(full, r.tokens+gone*rate)
	}
	r.tokensAt = s.time
	if r.tokens < 1000 {
		return protocol.RateLimited, (1000 - r.tokens + rate - 1) / rate
	}
	return protocol.OK, 0
}
