package rooms

import (
	"context"

	"github.com/barrage-im/barrage/edge-node/backend"
	"github.com/barrage-im/barrage/edge-node/rules"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// These are the steps of a queuedPublish, except the look-up. Each is called with the sender's mu
// held. Those with the result waits report whether the publish has to wait.

// uncheckedWait is when a client may retry if no moderation hook is configured, in milliseconds.
const uncheckedWait = 1000

// Values of a policy's hook field: whether messages pass when the check does not respond.
const (
	hookOpen   = "open"
	hookClosed = "closed"
)

func hasHook(p *rpc.Policy) bool { return p.GetHook() == hookOpen || p.GetHook() == hookClosed }

// checkAdmission asks the admission check whether the sender may use the room.
func (j *queuedPublish) checkAdmission() (waits bool) {
	svc := j.sender.svc
	ctx, cancel := context.WithCancel(j.trace.Into(svc.ctx))
	j.cancel = cancel

	waits = svc.start(func() {
		defer cancel()
		refusal := svc.awaitAdmission(ctx, j.sender.caller, j.out.Room)
		j.resume(func() { j.err = refusal }) //nolint:contextcheck // the next step has a context of its own
	})
	if !waits {
		cancel()
		j.err = publishError(protocol.Unavailable, nil)
	}
	return waits
}

// admitEarly applies the room's rate limit before the hook is called, so that the attempts that a full room refuses do not
// reach the application. It reports whether the publish goes on.
func (j *queuedPublish) admitEarly() bool {
	if !j.passes() { // a held message does not count for the rate
		return true
	}

	j.err = j.sender.svc.core.Admit(&j.out, &j.message)
	if j.err != nil {
		j.next = stepNone // the refusal is temporary, so it needs no look-up
	}
	return j.err == nil
}

// callHook sends the message to the moderation hook, unless that cannot be queried now.
func (j *queuedPublish) callHook() (waits bool) {
	svc := j.sender.svc
	if svc.hook == nil {
		j.onHookResponse(rules.HookResponse{}, backend.Failed)
		return false
	}

	ctx, cancel := context.WithCancel(j.trace.Into(svc.ctx))
	j.cancel = cancel

	m := &j.message
	req := &rpc.CheckRequest{
		Room: j.out.Room, User: m.User, Name: m.Name, Key: string(m.Key), Kind: string(m.Kind), Text: string(m.Text), Data: m.Data,
		Verdict: j.verdict.Action.String(), Region: svc.region, Role: j.role, Tags: j.tags(), BackEnd: j.backEnd, ReplyTo: m.ReplyTo,
	}
	started := svc.hook.Check(ctx, j.class, req, func(response rules.HookResponse, outcome backend.Outcome) {
		defer cancel()
		j.resume(func() { j.onHookResponse(response, outcome) })
	})
	if started {
		return true
	}

	cancel()
	j.onHookResponse(rules.HookResponse{}, backend.Overloaded)
	return false
}

// tags returns the tags of the author's token. It returns nil if a back end speaks for the author.
func (j *queuedPublish) tags() []string {
	if claims := j.sender.caller.Claims(); claims.User == j.message.User {
		return claims.Tags
	}
	return nil
}

// onHookResponse applies the hook's response. If the hook has failed, the room's policy decides whether the message
// passes. If this edge was too busy to call the hook, the message is refused. In report mode, neither refuses it.
func (j *queuedPublish) onHookResponse(response rules.HookResponse, outcome backend.Outcome) {
	if outcome == backend.Overloaded && !j.verdict.Report {
		j.err = overloaded("too many messages are waiting for the moderation hook; send the message again", 500)
		return
	}

	applied := outcome == backend.Responded && j.verdict.apply(response, int(j.policy.GetMessageBytes()))
	if !applied && j.policy.GetHook() == hookClosed && !j.verdict.Report {
		j.err = j.sender.svc.unchecked()
	}
}

// Flush implements upstream.Owner.
func (j *queuedPublish) Flush() { j.sender.Flush() }
