package rooms

import (
	"cmp"

	"github.com/barrage-im/barrage/edge-node/rules"
	"github.com/barrage-im/barrage/edge-node/upstream"
	"github.com/barrage-im/barrage/filter"
	"github.com/barrage-im/barrage/filter/spam"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A verdict is the decision about a message: the outcome of the rules, combined with the
// hook's response.
type verdict struct {
	rules.Outcome
	text   []byte        // from the hook: the text that replaces the message's
	reason string        // from the hook
	hook   filter.Action // what the hook has decided, if that is enforced

	spam     *spam.Rules // the room's spam rules; nil if none apply to the sender
	hit      spam.Hit    // the spam rule or room word that the message has broken, if any
	otherHit *spam.Hit   // set if the action of hit is Hold: the result of the remaining rules, which applies after an approval
	name     string      // the sender's display name, if it is masked
}

// rule returns the spam rule that decides about the message, or "".
func (v *verdict) rule() string {
	if v.hit.Action != v.Action {
		return ""
	}
	return v.hit.Rule
}

// masked returns the masked text. A replacement text from the hook is masked by the
// edge's own rules too.
func (v *verdict) masked(text []byte) []byte {
	if len(v.text) > 0 {
		text = v.text
	}
	text = v.AppendMasked(nil, text)
	if v.hit.Action == filter.Mask {
		text = v.spam.Mask(text, v.hit)
	}
	return text
}

// onApproval returns what remains of the verdict when a moderator lifts its hold: the text to publish, and whether it is
// a shadow message.
func (v *verdict) onApproval(text []byte) (_ []byte, shadow bool) {
	hit := *cmp.Or(v.otherHit, &v.hit)
	masked, wordListAction := v.AppendMaskedExcept(nil, text, filter.Hold)
	if wordListAction == filter.Shadow || hit.Action == filter.Shadow || v.hook == filter.Shadow {
		return text, true
	}

	if v.hook == filter.Mask && len(v.text) > 0 {
		masked, _ = v.AppendMaskedExcept(nil, v.text, filter.Hold)
	}
	if hit.Action == filter.Mask {
		masked = v.spam.Mask(masked, hit)
	}
	return masked, false
}

// apply applies the hook's response if it is stricter than the rules' verdict. It returns
// false if the response cannot be applied: it asks to mask, but has no text or one longer
// than limit bytes.
func (v *verdict) apply(response rules.HookResponse, limit int) bool {
	// In report mode, the response is only recorded as what would have happened.
	finding := &v.Finding
	if v.Report {
		finding = &v.Reported
	}

	// The hook may leave out the masked text only if the edge's own rules mask or stop the message anyway.
	lacksText := len(response.Text) == 0 && finding.Action < filter.Mask
	if response.Action == filter.Mask && (len(response.Text) > limit || lacksText) {
		return false
	}
	if response.Action == filter.Pass {
		return true
	}

	if !v.Report {
		v.hook = response.Action
	}
	if response.Action == filter.Mask {
		v.text = response.Text
	}
	if response.Action > finding.Action {
		*finding = rules.Finding{Action: response.Action, Set: rules.HookSet, Categories: response.Categories}
	}
	v.reason = response.Reason
	return true
}

// A reportedPublish is the upstream.Owner of a publish that is reported to moderators
// once it is committed.
type reportedPublish struct {
	*Sender
	item *feedItem
}

// OnResult implements upstream.Owner.
func (w *reportedPublish) OnResult(p *upstream.Publish, r *rpc.Result) {
	w.Sender.OnResult(p, r)
	if protocol.Code(r.GetCode()) == protocol.OK {
		defer w.recoverPanic()
		w.svc.moderationFeed.report(w.item)
	}
}

func (v *verdict) blocked() *protocol.Error {
	return v.refusal(protocol.Blocked, "the message breaks the rules of this room")
}

func (v *verdict) held() *protocol.Error {
	return v.refusal(protocol.Held, publishRefusals[protocol.Held])
}

func (v *verdict) refusal(code protocol.Code, message string) *protocol.Error {
	if advice := spamAdvice[v.rule()]; advice != "" {
		message += ": " + advice
	}
	return &protocol.Error{Code: code, Message: message, Rule: v.rule()}
}

// unchecked returns the refusal for a message that the moderation hook could not check.
func (s *Service) unchecked() *protocol.Error {
	if s.hook == nil {
		return &protocol.Error{Code: protocol.Unchecked, Message: "this room needs a moderation hook, and this edge has none; an operator has to set filter.hook.address", RetryAfter: uncheckedWait}
	}
	return &protocol.Error{Code: protocol.Unchecked, Message: "the message could not be checked because the moderation hook is not responding; send it again", RetryAfter: ceilMS(s.hook.Wait())}
}
