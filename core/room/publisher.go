package room

import (
	"cmp"
	"fmt"

	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/core/room/lanes"
	"github.com/barrage-im/barrage/core/room/msglog"
	"github.com/barrage-im/barrage/core/room/policy"
	"github.com/barrage-im/barrage/core/room/receipt"
	"github.com/barrage-im/barrage/core/room/review"
	"github.com/barrage-im/barrage/core/room/sanction"
	"github.com/barrage-im/barrage/core/room/settings"
	"github.com/barrage-im/barrage/core/room/slowmode"
	"github.com/barrage-im/barrage/core/room/track"
	"github.com/barrage-im/barrage/core/room/txn"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/addition"
	"github.com/barrage-im/barrage/protocol/wire"
)

const (
	// noSpaceWait is when a client should retry if the shard has no space for a new room, key or message, in ms.
	noSpaceWait = 1000
	// bodyOverhead is the size that a body may have in addition to text and data: the fields sender, name and kind,
	// and the tags and lengths of all five fields. A comment may have protocol.MaxDanmaku more.
	bodyOverhead = protocol.MaxUser + protocol.MaxName + protocol.MaxKind + 5*4
)

var (
	shadowMark    = protocol.RecordMark{Shadow: true}
	moderatorMark = protocol.RecordMark{Moderator: true}
)

// A publisher decides whether a message may enter a room, and appends it.
type publisher struct {
	tx        *txn.Tx
	rooms     *registry
	policies  *policy.Table
	lanes     *lanes.Table
	logs      *msglog.Set
	tracks    *track.Index
	sanctions *sanction.Table
	cooldowns *slowmode.Table
	settings  *settings.Store
	receipts  *receipt.Table
	reviews   *review.Queues

	view     rpc.PublishView // the last command
	lastRoom *room           // its room, or nil; saves a lookup
	scratch  []byte
}

// endEntry drops the references to the entry's payload, and to a room that may be gone.
func (pb *publisher) endEntry() { pb.view, pb.lastRoom = rpc.PublishView{}, nil }

// apply applies an encoded rpc.Publish command.
func (pb *publisher) apply(l *lanes.Lane, body []byte, res *rpc.Result) protocol.Code {
	if !pb.view.Decode(body) {
		return protocol.BadCommand
	}
	return pb.publish(l, &pb.view, res)
}

// publishAs appends a message that no edge has sent: an approved one, or a note in a moderation feed. If the edge has
// changed the body, origin is the hash of the body that the client sent, by which a retry is recognised. Otherwise it is
// 0.
func (pb *publisher) publishAs(name, key string, origin uint64, m *wire.Message, res *rpc.Result) protocol.Code {
	p := &rpc.PublishView{
		Room:     []byte(name),
		User:     []byte(m.GetSender()),
		Key:      []byte(key),
		Service:  true,
		Facts:    rpc.FactsOf(m),
		Reserved: m.GetReserved(),
		Origin:   origin,
		Body:     pb.bodyOf(m),
	}
	if m.GetShadow() && pb.tx.Level >= rpc.LevelModeration {
		p.Verdict = rpc.VerdictShadow
	}
	// The zero Lane stands for the shard's leader.
	return pb.publish(&lanes.Lane{}, p, res)
}

// bodyOf encodes the body of a message.
func (pb *publisher) bodyOf(m *wire.Message) []byte {
	body := protocol.AppendBody(nil, m.GetSender(), m.GetName(), m.GetKind(), m.GetText(), m.GetData())
	body = protocol.AppendDanmaku(body, m.GetDanmaku())
	if pb.tx.Level >= rpc.LevelReplies {
		body = protocol.AppendReplyTo(body, m.GetReplyTo())
	}
	return body
}

// checkReplyTo refuses a reply to a message that the room has never had. r may be nil. A message that was retracted or has
// left the history may be answered: the author may have been typing meanwhile.
func checkReplyTo(r *room, epoch, seq uint64, res *rpc.Result) protocol.Code {
	if !hasEpoch(r, epoch) {
		return protocol.EpochChanged
	}
	if seq == 0 || r != nil && seq <= r.log.Head() {
		return protocol.OK
	}
	res.Detail = fmt.Sprintf("reply_to is %d, but this room has no such message; use the seq of one of its messages", seq)
	return protocol.BadArgument
}

// publish appends a message if the room's rules allow it, and creates the room if needed. It checks for a retry first: a
// message that is already in the room or in its review queue gets that result, whatever the rules say now.
func (pb *publisher) publish(l *lanes.Lane, p *rpc.PublishView, res *rpc.Result) protocol.Code {
	// A comment in a track has a position in the video. Only an imported comment also has an ID.
	place, hasPosition := protocol.PlaceOf(p.Body)
	imported := len(place.ID) > 0
	positionUnsupported := hasPosition && pb.tx.Level < rpc.LevelTracks
	importOvertakes := imported && p.Overtakes > 0
	if !pb.valid(p) || positionUnsupported || importOvertakes {
		return protocol.BadCommand
	}

	key := pb.logs.HashKey(p.User, p.Key)
	storedHash := protocol.BodyHash(p.Body)
	sentHash := cmp.Or(p.Origin, storedHash) // differs if the filter has masked the text

	if pb.lastRoom == nil || pb.lastRoom.log.Name() != string(p.Room) {
		pb.lastRoom = pb.rooms.byName[string(p.Room)]
	}
	r := pb.lastRoom
	if r != nil {
		pb.rooms.touch(r)
		res.Epoch = r.log.Epoch()
		res.SlowModeMs = r.moderation.SlowModeMs()

		// The track's index recognises an imported comment even after its key has expired.
		if imported {
			seq, wait := pb.tracks.FindImported(&r.log, key, place, p.User)
			switch {
			case wait > 0:
				return pb.retryLater(l, p, protocol.KeysFull, wait, res)
			case seq != 0:
				res.Seq = seq
				res.Duplicate = true
				return protocol.OK
			}
		}

		if known, ok := r.log.Lookup(key); ok {
			if p.Service { // a user must not learn that its message is a shadow message
				_, mark := r.log.Describe(known.Seq)
				res.Shadow = mark.Shadow
			}
			return resultOfRetry(known, sentHash, res)
		}
	}

	// The leader's own publishes are approvals and notes, not retries.
	mayBeHeld := pb.tx.Level >= addition.LevelHeldRetries && !l.IsLeader() && (r == nil || r.reviewed)
	if mayBeHeld {
		if item := pb.reviews.FindRetry(p, sentHash); item != nil {
			return pb.resultOfItem(item, p, sentHash, res)
		}
	}

	cooldown, code := pb.admit(l, r, p, hasPosition, res)
	if code != protocol.OK {
		return code
	}

	if r == nil {
		if !pb.rooms.mayCreate(string(p.Room)) {
			res.Detail = noNewRoomsDetail
			return pb.retryLater(l, p, protocol.Overloaded, noSpaceWait, res)
		}
		r = pb.rooms.create(string(p.Room))
		pb.rooms.touch(r)
		res.Epoch = r.log.Epoch()
	}

	if r.log.OverQuota(r.policy.Policy, len(p.Body)) {
		return protocol.RoomFull
	}

	priority := priorityOf(l, p, pb.tx.Level)
	if priority == rpc.PriorityChat && pb.rooms.lacksMemory(rpc.Shortage_SHORTAGE_KEYS, r.log.Name()) {
		res.Detail = noNewKeysDetail
		return pb.retryLater(l, p, protocol.Overloaded, noSpaceWait, res)
	}
	code, wait := pb.reserve(r, imported, priority)
	if code != protocol.OK {
		return pb.retryLater(l, p, code, max(wait, 1), res)
	}

	res.Seq = pb.append(r, p, key, sentHash)
	res.TimeMs = pb.tx.WallTimeMS()
	r.authors.Observe(pb.tx, p)
	pb.receipts.Add(p, key, res.Epoch, res.Seq)
	if hasPosition {
		pb.tracks.Add(&r.log, p)
	}
	if storedHash != sentHash {
		r.log.MarkMasked()
	}
	if cooldown > 0 {
		pb.cooldowns.Begin(rpc.UserInRoom(string(p.Room), string(p.User)), cooldown)
	}
	return protocol.OK
}

func resultOfRetry(known msglog.Known, sentHash uint64, res *rpc.Result) protocol.Code {
	res.Seq = known.Seq
	res.TimeMs = known.TimeMS
	if known.BodyHash != sentHash {
		return protocol.KeyConflict
	}
	res.Duplicate = true
	res.Masked = known.Masked
	return protocol.OK
}

// resultOfItem answers the retry of a message that was held. Only a moderator may let it into the room.
func (pb *publisher) resultOfItem(item *wire.ReviewItem, p *rpc.PublishView, sentHash uint64, res *rpc.Result) protocol.Code {
	switch item.State {
	case protocol.StateWaiting:
		res.Item = item
		return protocol.Held
	case protocol.StateDenied:
		return protocol.Blocked
	}

	// It was approved, and the room has forgotten its key since.
	m := item.Message
	if epoch, err := protocol.ParseEpoch(m.Epoch); err == nil { // below addition.LevelEpochs, items had none
		res.Epoch = epoch
	}
	res.Seq = m.Seq
	res.TimeMs = m.TimeMs
	res.Duplicate = true
	res.Shadow = m.Shadow && p.Service
	res.Masked = protocol.BodyHash(pb.bodyOf(m)) != sentHash
	return protocol.OK
}

// admit checks the rules that also apply if the room does not exist yet; r is nil then. It returns the cooldown that the
// message will begin, in ms.
func (pb *publisher) admit(l *lanes.Lane, r *room, p *rpc.PublishView, hasPosition bool, res *rpc.Result) (cooldown int64, _ protocol.Code) {
	rules, state, digest := pb.rulesOf(r, p)
	switch {
	case digest != p.Settings && !l.IsLeader(): // the edge has checked the message against other settings
		res.Settings = pb.settings.Get(string(p.Room))
		return 0, pb.retryLater(l, p, protocol.SettingsChanged, 0, res)
	case p.Verdict == rpc.VerdictRefused: // the edge only wanted to know whether it is a retry
		if pb.tx.Level >= addition.LevelLookUpSanctions {
			res.Sanction, _ = pb.sanctions.Find(state, p)
		}
		return 0, protocol.NotFound
	case pb.tx.Expired(p.DeadlineMS):
		return 0, protocol.Expired
	}

	res.SlowModeMs = state.SlowModeMs()
	if pb.inRaid(r, p, digest) {
		res.SlowModeMs = rpc.SlowModeOf(rules.Policy, res.SlowModeMs, true)
	}

	if imposed, remainingMS := pb.sanctions.Find(state, p); imposed != nil {
		res.RetryAfterMs = uint64(remainingMS)
		res.Sanction = imposed
		return 0, sanction.Refusal(imposed)
	}

	var replyTo uint64
	if pb.tx.Level >= rpc.LevelReplies {
		replyTo = protocol.ReplyToOf(p.Body)
	}
	if code := checkReplyTo(r, p.ReplyEpoch, replyTo, res); code != protocol.OK {
		return 0, code
	}

	maxBody := int(rules.MessageBytes) + bodyOverhead + protocol.ReplyToSize(replyTo)
	if hasPosition {
		maxBody += protocol.MaxDanmaku
	}
	switch {
	case len(p.Body) > maxBody:
		return 0, protocol.TooLarge
	case l.RoomSuspended(p), l.SenderSuspended(p):
		return 0, protocol.OutOfOrder
	case p.Verdict == rpc.VerdictNoSpace:
		return 0, pb.retryLater(l, p, protocol.DiskFull, noSpaceWait, res)
	case l.UserSuspended(p):
		return 0, protocol.OutOfOrder
	}

	cooldown = int64(cmp.Or(res.SlowModeMs, rules.SlowModeMs))
	if cooldown == 0 || !pb.cooldowns.Applies(p) {
		return 0, protocol.OK
	}
	user := rpc.UserInRoom(string(p.Room), string(p.User))
	if wait := pb.cooldowns.Wait(user, cooldown); wait > 0 {
		pb.suspend(l, p, user) // only this user's later messages must wait
		res.RetryAfterMs = uint64(wait)
		return 0, protocol.SlowMode
	}
	return cooldown, protocol.OK
}

// rulesOf returns the policy, the sanctions and the digest of the settings for a publish. r may be nil.
func (pb *publisher) rulesOf(r *room, p *rpc.PublishView) (*policy.Effective, *rpc.ModerationState, uint64) {
	if r != nil {
		return r.policy, r.moderation, r.digest
	}
	name := string(p.Room)
	digest, _ := pb.settings.Digest(name)
	return pb.policies.Match(name), pb.sanctions.State(name), digest
}

// reserve counts a publish for the room's rate, unless it is imported. If the room accepts none at the moment, it
// returns why, and for how long, in ms.
func (pb *publisher) reserve(r *room, imported bool, priority rpc.Priority) (code protocol.Code, wait int64) {
	code, wait = r.log.CheckSpace()
	switch {
	case code != protocol.OK:
		return code, wait
	case pb.logs.WindowFull():
		return protocol.Overloaded, noSpaceWait
	case imported:
		return protocol.OK, 0
	}

	wait = r.log.Rate.Take(r.policy.Policy, pb.tx.Time, priority)
	if wait > 0 {
		return protocol.RateLimited, wait
	}
	return protocol.OK, 0
}

// retryLater refuses a publish temporarily. Its sender's later publishes to the room must not overtake it.
func (pb *publisher) retryLater(l *lanes.Lane, p *rpc.PublishView, code protocol.Code, wait int64, res *rpc.Result) protocol.Code {
	res.RetryAfterMs = uint64(wait)
	pb.suspend(l, p, rpc.HoldKey(string(p.Room), rpc.Priority(p.Overtakes)))
	return code
}

// suspend blocks the later publishes of a refused publish's sender. If the edge has not named the sender, it blocks
// all that the wider key stands for.
func (pb *publisher) suspend(l *lanes.Lane, p *rpc.PublishView, widerKey string) {
	if p.Sender == 0 {
		pb.lanes.Suspend(l, widerKey)
		return
	}
	pb.lanes.Suspend(l, rpc.SenderInRoom(string(p.Room), p.Sender))
}

func (pb *publisher) append(r *room, p *rpc.PublishView, key msglog.KeyHash, sentHash uint64) (seq uint64) {
	var mark *protocol.RecordMark
	moderator := p.Rank >= uint64(rpc.Rank_MODERATOR) && pb.tx.Level >= rpc.LevelSamples
	switch {
	case p.Verdict == rpc.VerdictShadow:
		mark = &shadowMark
	case p.Reserved:
		mark = &protocol.RecordMark{Reserved: true, Moderator: moderator}
	case moderator:
		mark = &moderatorMark
	}

	body := p.Body
	if len(p.Facts) > 0 {
		pb.scratch = append(append(pb.scratch[:0], p.Facts...), body...)
		body = pb.scratch
	}
	return r.log.Append(key, sentHash, mark, body)
}

// valid returns false for a publish that no edge sends.
func (pb *publisher) valid(p *rpc.PublishView) bool {
	// A publish must not use a feature above the shard's level.
	level := pb.tx.Level
	usesSettings := len(p.Facts) > 0 || p.Settings != 0 || p.Reserved
	switch {
	case p.Verdict == rpc.VerdictRefused && level < rpc.LevelLookUp,
		p.Service && level < rpc.LevelSlowMode,
		p.Verdict == rpc.VerdictNoSpace && level < rpc.LevelDiskFull,
		p.UserIsService && level < rpc.LevelModeration,
		p.Overtakes > 0 && level < rpc.LevelOverload,
		p.Sender != 0 && level < rpc.LevelSenders,
		p.ReplyEpoch != 0 && level < addition.LevelEpochs,
		usesSettings && level < rpc.LevelSettings:
		return false
	}

	if p.Overtakes > uint64(rpc.PriorityReserved) || p.Rank > uint64(rpc.Rank_OWNER) || p.Verdict > rpc.VerdictNoSpace {
		return false
	}
	if len(p.Facts) > 0 && !protocol.ValidFacts(p.Facts) {
		return false
	}

	return keyspace.ValidName(p.Room, protocol.MaxRoomName) &&
		keyspace.ValidName(p.User, protocol.MaxUser) &&
		keyspace.ValidName(p.Key, protocol.MaxKey) &&
		protocol.PlainBody(p.Body)
}

func priorityOf(l *lanes.Lane, p *rpc.PublishView, level uint32) rpc.Priority {
	switch {
	case level < rpc.LevelOverload:
		return rpc.PriorityChat
	case l.IsLeader(): // a moderator has approved it
		return rpc.PriorityOf(rpc.Rank_MODERATOR, p.Reserved)
	}
	return rpc.PriorityOf(rpc.Rank(p.Rank), p.Reserved)
}
