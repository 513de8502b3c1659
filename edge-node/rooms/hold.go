package rooms

import (
	"bytes"
	"cmp"
	"strings"
	"time"

	"github.com/barrage-im/barrage/edge-node/overload"
	"github.com/barrage-im/barrage/edge-node/upstream"
	"github.com/barrage-im/barrage/filter"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/addition"
	"github.com/barrage-im/barrage/protocol/wire"
)

// blockOrHold is the last step of a queuedPublish. It refuses a message that is blocked or held, and writes it to the room's
// moderation feed. A held one enters the review queue first, and waits until both have stored it.
func (j *queuedPublish) blockOrHold() (waits bool) {
	svc := j.sender.svc
	room := j.out.Room
	m := &j.message

	switch {
	case j.verdict.Action < filter.Hold:
		return false
	case j.verdict.Action == filter.Block:
		j.err = j.verdict.blocked()
		svc.moderationFeed.report(svc.moderationFeed.item(room, m, &j.verdict, 0))
		svc.strike(j.application, room, m, &j.verdict)
		return false
	}

	text, shadow := j.verdict.onApproval(m.Text)
	if !svc.reached(rpc.LevelModeration) {
		if shadow { // an approval would make it public
			j.verdict.Action = filter.Shadow
			return false
		}
		text = m.Text // core could not match a masked text with its author's retry
	}

	held := &heldPublish{queuedPublish: j}
	// Below this level there is no review queue, so the message goes only to the moderation feed.
	if !svc.reached(rpc.LevelSettings) {
		j.err = held.tellFeed()
		return j.err == nil
	}

	// Core does not apply slow mode to held messages, so this edge does. The feed's name in the key gives them their own
	// bucket, because send has already charged this message to the room's.
	if !m.Service {
		held.tooSoon = svc.rates.allowSlow(rateKey(m.User, protocol.FeedRoom(room)), room, m, j.policy, time.Now())
	}
	j.err = svc.core.Moderate(held.command(text, shadow), held.queued)
	return j.err == nil
}

// A heldPublish is a held message on its way into the review queue. Then it is the upstream.Owner of its message in the
// moderation feed.
type heldPublish struct {
	*queuedPublish
	tooSoon *protocol.Error  // slow mode refuses the message, unless it is the retry of a held one
	item    *wire.ReviewItem // nil below rpc.LevelSettings
}

// command returns the command that adds the message to the review queue, in the form that an approval publishes. If
// slow mode refuses the message, the command only asks whether the queue has it already.
func (j *heldPublish) command(text []byte, shadow bool) *rpc.Moderate {
	m := &j.message
	v := &j.verdict
	held := &rpc.Held{Key: string(m.Key), LookUp: j.tooSoon != nil, Item: &wire.ReviewItem{
		Message: &wire.Message{
			Sender: m.User, Name: cmp.Or(v.name, m.Name), Kind: string(m.Kind), Text: validText(string(text)), Data: m.Data, Shadow: shadow,
			BackEnd: j.backEnd, Reserved: m.Reserved, Profile: rpc.DecodeProfile(j.profile), Danmaku: protocol.DanmakuOf(m.Danmaku), ReplyTo: m.ReplyTo,
		},
		Rule: v.Set, Match: validText(v.Match), Categories: v.Categories, Reason: validText(v.reason),
	}}

	// Core recognises a retry by the hash of the original. At lower levels it needs that only for a masked name or text.
	if j.sender.svc.reached(addition.LevelHeldRetries) || v.name != "" || !bytes.Equal(text, m.Text) {
		held.Origin = bodyHash(m)
	}

	return &rpc.Moderate{
		Room: j.out.Room, Actor: m.User, Rank: m.Rank, ActorIsService: m.UserIsService, Action: rpc.ActionHold, DeadlineMs: j.out.Deadline.UnixMilli(), Held: held,
		Epoch: m.ReplyEpoch,
	}
}

// queued continues with the response of the review queue.
func (j *heldPublish) queued(r *rpc.Result) {
	defer j.sender.recoverPanic()
	j.sender.mu.Lock()
	defer j.sender.mu.Unlock()

	svc := j.sender.svc
	code := protocol.Code(r.GetCode())
	item := r.GetItem()

	// Only a message that the queue rejects counts as a strike. One that waits may still be approved.
	if code == protocol.QueueFull {
		svc.strike(j.application, j.out.Room, &j.message, &j.verdict)
	}

	switch {
	case r.GetSanction() != nil: // a first copy that waits can still be approved, once the sanction has ended
		j.err = cmp.Or(j.stillHeld, svc.sanctionRefusal(j.out.Room, r.GetSanction()))
	case code == protocol.NotFound && j.tooSoon != nil:
		j.err = j.tooSoon
	case code != protocol.OK:
		j.err = publishError(code, r)
	case item.GetState() == protocol.StateApproved: // this is a retry, and a moderator has approved the first copy
		m := item.GetMessage()
		j.stored = &rpc.Result{
			Seq: m.GetSeq(), TimeMs: m.GetTimeMs(), Epoch: r.GetEpoch(), Duplicate: true, Shadow: m.GetShadow(), Masked: m.GetText() != string(j.message.Text),
		}
	case item.GetState() == protocol.StateDenied:
		j.err = publishError(protocol.Blocked, r)
	default: // it waits for a moderator; the feed is told even if the sender has gone meanwhile
		j.item = item
		j.err = j.tellFeed()
		if j.err == nil {
			return
		}
	}

	if !j.gone && j.proceed() {
		j.release()
	}
}

// tellFeed publishes the held message in the room's moderation feed. OnResult gets the outcome.
func (j *heldPublish) tellFeed() *protocol.Error {
	svc := j.sender.svc
	room := j.out.Room
	publish := upstream.Publish{Room: protocol.FeedRoom(room), Deadline: j.out.Deadline, Owner: j, Class: overload.Chat}
	return svc.core.Publish(publish, &svc.moderationFeed.item(room, &j.message, &j.verdict, j.item.GetId()).Message)
}

// OnResult implements upstream.Owner: the moderation feed has stored the message, or refused it.
func (j *heldPublish) OnResult(_ *upstream.Publish, r *rpc.Result) {
	code := protocol.Code(r.GetCode())
	err := j.sender.withItem(j.verdict.held(), j.item)

	switch {
	case code == protocol.OK || code == protocol.KeyConflict: // a conflict means that it was stored earlier, under other rules
		j.sender.svc.met.items.WithLabelValues(protocol.KindHeld).Inc()
	case code.Temporary() || code >= firstInternalCode || code == protocol.Expired:
		err = publishError(code, r)
	default:
		j.sender.svc.moderationFeed.lost(code)
		if j.item == nil { // no moderator will see it, so it is not "held"
			err = j.verdict.blocked()
		}
	}

	j.resume(func() { j.err = err })
}

// withItem adds a held message's item to its refusal. Only a back end gets it, because an author must not learn which word
// has matched. item may be nil.
func (s *Sender) withItem(err *protocol.Error, item *wire.ReviewItem) *protocol.Error {
	if item != nil && s.publisher.Claims().Service {
		err.Item = item
	}
	return err
}

// validText returns a text that can be encoded. Parts of texts, and those of the hook, may not be valid UTF-8.
func validText(text string) string { return strings.ToValidUTF8(text, "") }
