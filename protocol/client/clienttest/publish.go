package clienttest

import (
	"cmp"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/wire"
)

// A publication is what a room remembers about a key.
type publication struct {
	seq     uint64
	timeMS  int64
	content uint64
}

func contentHash(p *wire.Publish) uint64 {
	return protocol.BodyHash(protocol.AppendDanmaku(protocol.AppendBody(nil, "", "", p.GetKind(), p.GetText(), p.GetData()), p.GetDanmaku()))
}

// A cooldown begins with a user's message in slow mode.
type cooldown struct {
	sinceMS  int64
	lengthMS uint32
}

// An order tracks the order numbers of one session in one room.
type order struct {
	last    uint64
	refused bool // the last one failed permanently, so it may be used again
}

func (o order) accepts(n uint64) bool { return n == 0 || n == o.last+1 || o.refused && n == o.last }

// advanceOrderLocked counts a publish, unless the client has to retry it.
func (e *session) advanceOrderLocked(p *wire.Publish, reply *wire.ServerFrame) {
	if p.GetOrder() != 0 && !reply.GetError().GetTemporary() {
		e.orders[p.GetRoom()] = order{last: p.GetOrder(), refused: reply.GetError() != nil}
	}
}

func (e *session) publishLocked(p *wire.Publish) *wire.ServerFrame {
	if !e.orders[p.GetRoom()].accepts(p.GetOrder()) {
		return Refusal(&protocol.Error{Code: protocol.OutOfOrder})
	}
	reply := e.storeLocked(p)
	e.advanceOrderLocked(p, reply)
	return reply
}

// storeLocked appends a message, unless it is a retry or is refused. It returns nil if the connection broke.
func (e *session) storeLocked(p *wire.Publish) *wire.ServerFrame {
	if refusal := cmp.Or(checkRoom(p.GetRoom()), refuseIf(protocol.CheckKey(p.GetKey())), refuseIf(protocol.CheckKind(p.GetKind()))); refusal != nil {
		return refusal
	}
	r, key := e.s.roomLocked(p.GetRoom()), e.user+"\x00"+p.GetKey()
	stored, duplicate := r.keys[key]
	if duplicate && stored.content != contentHash(p) {
		return Refusal(&protocol.Error{Code: protocol.KeyConflict, Message: "this key was used for a different message", Seq: stored.seq})
	}
	if !duplicate {
		if refusal := e.checkPublishLocked(p); refusal != nil {
			return refusal
		}
		m := &wire.Message{
			Sender: e.user, Name: e.name, Kind: p.GetKind(), Text: p.GetText(), Data: p.GetData(), Danmaku: p.GetDanmaku(),
			Moderator: moderates(e.roleLocked(p.GetRoom())), Profile: e.s.Profiles[e.user],
		}
		seq := e.s.appendLocked(p.GetRoom(), m)
		stored = publication{seq: seq, timeMS: m.GetTimeMs(), content: contentHash(p)}
		r.keys[key], r.cooldowns[e.user] = stored, cooldown{sinceMS: m.GetTimeMs(), lengthMS: r.settings.GetSlowModeMs()}
		if e.s.Appended != nil && e.s.Appended(p, seq) {
			e.breakLocked()
			return nil
		}
	}
	return &wire.ServerFrame{Body: &wire.ServerFrame_Published{Published: &wire.Published{
		Room: p.GetRoom(), Seq: stored.seq, Epoch: r.epoch, Survive: "zone", Duplicate: duplicate, TimeMs: stored.timeMS,
	}}}
}

// checkPublishLocked returns a refusal if the room does not accept a new message.
func (e *session) checkPublishLocked(p *wire.Publish) *wire.ServerFrame {
	name := p.GetRoom()
	if refusal := e.checkWriterLocked(name); refusal != nil {
		return refusal
	}
	size, limit := len(p.GetText())+len(p.GetData()), cmp.Or(int(e.s.Limits.GetMessageBytes()), protocol.MaxMessage)
	switch {
	case size > limit:
		return Refusal(protocol.Errorf(protocol.TooLarge, "the message has %d bytes, but this room accepts at most %d", size, limit))
	case size == 0 && p.GetKind() == "":
		return refuse(protocol.BadArgument, "a message must have a text, data or a kind")
	case int64(p.GetTimeoutMs()) > protocol.MaxPublishTimeout.Milliseconds():
		return tooHigh("timeout_ms", protocol.MaxPublishTimeout.Milliseconds())
	}
	// A shorter slow mode applies at once, a longer one from the next message on.
	r := e.s.roomLocked(name)
	last := r.cooldowns[e.user]
	wait := last.sinceMS + int64(min(last.lengthMS, r.settings.GetSlowModeMs())) - time.Now().UnixMilli()
	if wait > 0 && !moderates(e.roleLocked(name)) {
		return Refusal(&protocol.Error{Code: protocol.SlowMode, Message: "the room is in slow mode", RetryAfter: wait})
	}
	return nil
}
