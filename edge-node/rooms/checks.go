package rooms

import (
	"context"
	"time"

	"github.com/barrage-im/barrage/edge-node/rules"
	"github.com/barrage-im/barrage/edge-node/upstream"
	"github.com/barrage-im/barrage/filter"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// These are the steps of a queuedPublish, except the look-up. Each is called with the sender's mu
// held, and reports whether the publish has to wait.

// uncheckedWait is when a client may retry if no moderation hook is configured, in milliseconds.
const uncheckedWait = 1000

// Values of a policy's hook field: whether messages pass when the check does not answer.
const (
	hookOpen   = "open"
	hookClosed = "closed"
)

func hasHook(p *rpc.Policy) bool { return p.GetHook() == hookOpen || p.GetHook() == hookClosed }

// askAdmission asks the admission check whether the sender may use the room.
func (j *queuedPublish) askAdmission() (waits bool) {
	svc := j.from.svc
	ctx, cancel := context.WithCancel(j.trace.Into(svc.ctx))
	j.cancel = cancel
	if waits = svc.start(func() {
		defer cancel()
		refusal := svc.awaitAdmission(ctx, j.from.caller, j.out.Room)
		j.resume(func() { j.err = refusal }) //nolint:contextcheck // the next step has a context of its own
	}); !waits {
		cancel()
		j.err = publishError(protocol.Unavailable, nil)
	}
	return waits
}

// askHook sends the message to the moderation hook, unless that cannot be asked now.
func (j *queuedPublish) askHook() (waits bool) {
	svc, m := j.from.svc, &j.message
	ctx, cancel := context.WithCancel(j.trace.Into(svc.ctx))
	j.cancel = cancel
	if svc.hook != nil && svc.hook.Ask(ctx, &rpc.CheckRequest{
		Room: j.out.Room, User: m.User, Name: m.Name, Key: string(m.Key), Kind: string(m.Kind), Text: string(m.Text), Data: m.Data,
		Verdict: j.verdict.Action.String(), Region: svc.region,
	}, func(a rules.Answer, ok bool) {
		defer cancel()
		j.resume(func() { j.hookAnswered(a, ok) })
	}) {
		return true
	}
	cancel()
	j.hookAnswered(rules.Answer{}, false)
	return false
}

// hookAnswered applies the hook's answer; ok is false if the hook did not answer.
func (j *queuedPublish) hookAnswered(a rules.Answer, ok bool) {
	ok = ok && j.verdict.apply(a, int(j.policy.GetMessageBytes()))
	if !ok && j.policy.GetHook() == hookClosed && !j.verdict.Report {
		j.err = j.from.svc.unchecked()
	}
}

// stop refuses a message that is blocked or held, and writes it to the room's moderation feed.
// A held one waits until the feed has stored it.
func (j *queuedPublish) stop() (waits bool) {
	svc, room, m := j.from.svc, j.out.Room, &j.message
	switch {
	case j.verdict.Action < filter.Hold:
		return false
	case j.verdict.Action == filter.Block:
		j.err = blocked()
		svc.moderationFeed.report(room, svc.moderationFeed.item(room, m, &j.verdict))
		return false
	}
	owner, feed, item := heldPublish{queuedPublish: j}, protocol.FeedRoom(room), svc.moderationFeed.item(room, m, &j.verdict)
	if !m.Service && svc.reached(rpc.LevelSlowMode) {
		owner.tooSoon = svc.rates.allowSlow(rateKey(m.User, feed), room, m, j.policy, time.Now())
	}
	if owner.tooSoon != nil { // it may be the retry of a message that is held already
		item = lookUpOf(item)
	}
	j.err = svc.core.Publish(upstream.Publish{Room: feed, Deadline: j.out.Deadline, Owner: owner, Doomed: owner.tooSoon != nil}, item)
	return j.err == nil
}

// A heldPublish is the upstream.Owner of a held message's item in the moderation feed.
type heldPublish struct {
	*queuedPublish
	tooSoon *protocol.Error // slow mode refuses the message, so the item is only looked up
}

// Answered implements upstream.Owner: core has stored the item, or refused it.
func (j heldPublish) Answered(_ *upstream.Publish, r *rpc.Result) {
	code := protocol.Code(r.GetCode())
	err := held()
	switch {
	case code == protocol.OK || code == protocol.KeyConflict: // a conflict means that it was stored earlier, under other rules
		if j.tooSoon == nil {
			j.from.svc.met.items.WithLabelValues(protocol.KindHeld).Inc()
		}
	case j.tooSoon != nil && code == protocol.NotFound:
		err = j.tooSoon
	case j.tooSoon != nil:
		err = cannotLookUp()
	case code.Temporary() || code >= firstInternalCode || code == protocol.Expired:
		err = publishError(code, r)
	default: // no moderator will see it, so it is not "held"
		j.from.svc.moderationFeed.lost(code)
		err = blocked()
	}
	j.resume(func() { j.err = err })
}

// Flush implements upstream.Owner.
func (j *queuedPublish) Flush() { j.from.Flush() }
