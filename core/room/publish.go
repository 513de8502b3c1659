package room

import (
	"cmp"
	"unicode/utf8"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

const (
	// MaxKeys bounds the message keys that a room remembers. A further publish is refused until the oldest key
	// expires, because no key is forgotten early.
	MaxKeys = 1 << 20
	// MaxWindowBytes bounds the memory for the key windows of all rooms of a shard. A further publish is refused
	// (overloaded) until keys expire. It is enough for 65,000 messages a second in quiet rooms, and 120,000 in busy ones.
	MaxWindowBytes = 1 << 30
	// What MaxWindowBytes counts for each message and for each block, with the unused parts of queues and tables.
	keyMemory, blockMemory = 72, 64
	// roomsWait is when a client should retry if the shard has no space for a new room, key or message, in ms.
	roomsWait = 1000
	// bodyOverhead is the size that a body may have in addition to text and data: the fields sender, name and kind,
	// and the tags and lengths of all five fields. A comment may have protocol.MaxDanmaku more.
	bodyOverhead = protocol.MaxUser + protocol.MaxName + protocol.MaxKind + 5*4
)

var (
	shadowMark    = protocol.RecordMark{Shadow: true}
	moderatorMark = protocol.RecordMark{Moderator: true}
)

// validPublish returns false for a publish that no edge sends.
func (s *Shard) validPublish(p *rpc.PublishView) bool {
	if p.Verdict == rpc.VerdictRefused && s.Level() < rpc.LevelLookUp || p.Service && s.Level() < rpc.LevelSlowMode {
		return false
	}
	if p.Verdict == rpc.VerdictNoSpace && s.Level() < rpc.LevelDiskFull {
		return false
	}
	if p.Overtakes > 0 && s.Level() < rpc.LevelOverload || p.Overtakes > uint64(rpc.PriorityReserved) {
		return false
	}
	if (len(p.Facts) > 0 || p.Settings != 0 || p.Reserved) && s.Level() < rpc.LevelSettings || len(p.Facts) > 0 && !protocol.ValidFacts(p.Facts) {
		return false
	}
	return validName(p.Room, protocol.MaxRoomName) && validName(p.User, protocol.MaxUser) && validName(p.Key, protocol.MaxKey) &&
		p.Rank <= uint64(rpc.Rank_OWNER) && p.Verdict <= rpc.VerdictNoSpace && protocol.PlainBody(p.Body)
}

func validName[T string | []byte](name T, limit int) bool {
	return len(name) > 0 && len(name) <= limit && utf8.Valid([]byte(name))
}

// publish applies a Publish command of a lane.
func (s *Shard) publish(l *lane, body []byte, res *rpc.Result) {
	if !s.pub.Decode(body) {
		res.Code = uint32(protocol.BadCommand)
		return
	}
	s.publishView(l, &s.pub, res)
}

// publishAs appends a message that no edge has sent: an approved one, or a note in a moderation feed.
func (s *Shard) publishAs(name, key string, m *wire.Message, res *rpc.Result) protocol.Code {
	res.Code = uint32(protocol.OK)
	s.publishView(&lane{}, &rpc.PublishView{
		Room: []byte(name), User: []byte(m.GetSender()), Key: []byte(key), Service: true, Facts: rpc.FactsOf(m), Reserved: m.GetReserved(),
		Body: protocol.AppendDanmaku(protocol.AppendBody(nil, m.GetSender(), m.GetName(), m.GetKind(), m.GetText(), m.GetData()), m.GetDanmaku()),
	}, res)
	return protocol.Code(res.Code)
}

// publishView first checks whether the message is already stored. Then it returns that outcome, even if the publish would
// be refused now.
func (s *Shard) publishView(l *lane, p *rpc.PublishView, res *rpc.Result) {
	place, placed := protocol.PlaceOf(p.Body)
	if !s.validPublish(p) || placed && s.Level() < rpc.LevelTracks || len(place.ID) > 0 && p.Overtakes > 0 {
		res.Code = uint32(protocol.BadCommand)
		return
	}
	var h keyHash
	h, s.scratch = hashKey(s.scratch, p.User, p.Key)
	stored := protocol.BodyHash(p.Body)
	bodyHash := cmp.Or(p.Origin, stored)

	r := s.last
	if r == nil || r.name != string(p.Room) {
		r = s.rooms[string(p.Room)]
		s.last = r
	}
	if r != nil {
		s.touch(r)
		res.Epoch, res.SlowModeMs = r.epoch, r.mod.slow()
		if len(place.ID) > 0 && s.answerImported(l, r, h, comment{Place: place, sender: p.User}, res) || s.answerRetry(r, h, bodyHash, res) {
			return
		}
	}
	if !s.judgedByCurrentSettings(l, r, p) {
		res.Code, res.Settings = uint32(protocol.SettingsChanged), s.settingsOf(string(p.Room))
		s.hold(l, holdKey(p))
		return
	}
	if p.Verdict == rpc.VerdictRefused {
		res.Code = uint32(protocol.NotFound)
		return
	}
	if p.DeadlineMS != 0 && s.time > p.DeadlineMS {
		res.Code = uint32(protocol.Expired)
		return
	}
	var policy *rpc.Policy
	var mod *moderation
	if r != nil {
		policy, mod = r.policy.Policy, r.mod
	} else {
		policy, mod = s.table.match(string(p.Room)).Policy, s.moderated[string(p.Room)]
		res.SlowModeMs = mod.slow()
	}
	if x, left := s.sanctioned(mod, p); x != nil {
		res.Code, res.RetryAfterMs, res.Sanction = uint32(Refusal(x)), uint64(left), x
		return
	}
	if over := len(p.Body) - int(policy.MessageBytes) - bodyOverhead; over > 0 && (!placed || over > protocol.MaxDanmaku) {
		res.Code = uint32(protocol.TooLarge)
		return
	}
	if l.holds(p) {
		res.Code = uint32(protocol.OutOfOrder)
		return
	}
	if p.Verdict == rpc.VerdictNoSpace {
		res.Code, res.RetryAfterMs = uint32(protocol.DiskFull), roomsWait
		s.hold(l, holdKey(p))
		return
	}
	pause := s.pauseFor(p, policy, mod)
	if code, wait := s.slowed(l, p, pause); code != protocol.OK {
		res.Code, res.RetryAfterMs = uint32(code), uint64(wait)
		return
	}
	if r == nil {
		if r = s.makeRoom(string(p.Room)); r == nil {
			res.Code, res.RetryAfterMs = uint32(protocol.Overloaded), roomsWait
			s.hold(l, holdKey(p))
			return
		}
		s.touch(r)
		res.Epoch = r.epoch
	}
	if r.full(len(p.Body)) {
		res.Code = uint32(protocol.RoomFull)
		return
	}
	if code, wait := s.refuse(r, len(place.ID) > 0, priorityOf(l, p, s.Level())); code != protocol.OK {
		res.Code, res.RetryAfterMs = uint32(code), uint64(max(wait, 1))
		s.hold(l, holdKey(p))
		return
	}
	s.appendPublish(r, p, h, bodyHash, res)
	if placed {
		s.indexComment(r, res.Seq, p)
	}
	if stored != bodyHash {
		r.keys.masked.push(res.Seq)
	}
	if pause > 0 {
		s.beginPause(p, pause)
	}
}

// judgedByCurrentSettings reports whether the edge knew the settings of the room, which may be nil.
func (s *Shard) judgedByCurrentSettings(l *lane, r *room, p *rpc.PublishView) bool {
	if r != nil {
		return r.digest == p.Settings || l.ofLeader()
	}
	digest, _ := s.digestOf(string(p.Room))
	return digest == p.Settings || l.ofLeader()
}

// answerRetry answers a publish whose key the room remembers, and reports whether it does.
func (s *Shard) answerRetry(r *room, h keyHash, bodyHash uint64, res *rpc.Result) bool {
	seq, body, ok := r.lookup(h, s.time)
	if !ok {
		return false
	}
	res.Seq, res.TimeMs = seq, r.dayOf(seq, s.day.Of(s.time))
	if body == bodyHash {
		res.Duplicate, res.Masked = true, r.keys.isMasked(seq)
	} else {
		res.Code = uint32(protocol.KeyConflict)
	}
	return true
}

func (s *Shard) appendPublish(r *room, p *rpc.PublishView, h keyHash, bodyHash uint64, res *rpc.Result) {
	if r.entry.block == nil {
		s.beginBlock(r)
	}
	var mark *protocol.RecordMark
	switch moderator := p.Rank >= uint64(rpc.Rank_MODERATOR) && s.Level() >= rpc.LevelSamples; {
	case p.Verdict == rpc.VerdictShadow:
		mark = &shadowMark
	case p.Reserved:
		mark = &protocol.RecordMark{Reserved: true, Moderator: moderator}
	case moderator:
		mark = &moderatorMark
	}
	res.TimeMs = s.day.Of(s.time)
	body := p.Body
	if len(p.Facts) > 0 {
		s.scratch = append(append(s.scratch[:0], p.Facts...), body...)
		body = s.scratch
	}
	res.Seq = r.append(s.time, res.TimeMs, h, bodyHash, mark, body)
}

// memory returns what a block of the key window counts for MaxWindowBytes.
func (b blockInfo) memory() int { return blockMemory + keyMemory*int(b.count) }

// keysWait returns how long it takes until a room forgets its oldest key, in ms.
func (s *Shard) keysWait(r *room) int64 {
	return r.timeOf(r.keys.first, s.time) + keyWindowMS + 1 - s.time
}

// refuse returns the reason why a room accepts no publish at the moment, and for how long, in ms. Otherwise it counts
// the publish for the room's rate, unless it is imported.
func (s *Shard) refuse(r *room, imported bool, priority rpc.Priority) (code protocol.Code, wait int64) {
	switch {
	case r.head >= protocol.MaxSeq:
		return protocol.Overloaded, 0
	case r.keys.len() >= s.limits.keys:
		return protocol.KeysFull, s.keysWait(r)
	case s.window >= s.limits.window && s.Level() >= rpc.LevelColdHistory:
		return protocol.Overloaded, roomsWait
	case imported:
		return protocol.OK, 0
	}
	if wait := r.takeToken(s.time, priority); wait > 0 {
		return protocol.RateLimited, wait
	}
	return protocol.OK, 0
}
