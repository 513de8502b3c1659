package session

import (
	"time"

	"github.com/barrage-im/barrage/edge-node/rules"
	"github.com/barrage-im/barrage/edge-node/upstream"
	"github.com/barrage-im/barrage/filter"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A verdict is the decision about a message: the outcome of the rules, combined with the
// hook's answer.
type verdict struct {
	rules.Outcome
	text   []byte // from the hook: the text that replaces the message's
	reason string // from the hook
}

// Values of rpc.Publish.verdict.
const (
	relayedFlag   = 1
	relayedMask   = 2
	relayedShadow = 3
)

// sendToCore sends a message to core in the form that its verdict requires. Caller holds
// the publisher's mu.
func (s *Server) sendToCore(from publisher, out *upstream.Publish, m *upstream.Message, v *verdict) *protocol.Error {
	if out.Trace != nil {
		traceChecked(out.Trace, v, time.Now())
	}
	m.Rules = v.Rules
	if v.Action == filter.Pass && v.Reported.Action == filter.Pass {
		return s.core.Publish(*out, m)
	}
	item := s.moderationFeed.item(out.Room, m, v) // made before the text is masked
	switch v.Action {
	case filter.Flag:
		m.Verdict = relayedFlag
	case filter.Mask:
		m.Verdict = relayedMask
		m.Origin = protocol.BodyHash(protocol.AppendBody(nil, m.User, m.Name, m.Kind, m.Text, m.Data))
		m.Text = v.masked(m.Text)
		out.Masked = string(m.Text)
	case filter.Shadow:
		m.Verdict = relayedShadow // the sender gets the usual answer
	case filter.Pass, filter.Hold, filter.Block: // a passed message is unchanged; held and blocked ones are not sent from here
	}
	if item != nil {
		out.Owner = &reportedPublish{publisher: from, moderationFeed: s.moderationFeed, room: out.Room, item: item}
	}
	return s.core.Publish(*out, m)
}

// masked returns the masked text. A replacement text from the hook is masked by the
// edge's own rules too.
func (v *verdict) masked(text []byte) []byte {
	if len(v.text) > 0 {
		text = v.text
	}
	return v.AppendMasked(nil, text)
}

// apply applies the hook's answer if it is stricter than the rules' verdict. It returns
// false if the answer cannot be applied: it asks to mask, but has no text or one longer
// than limit bytes.
func (v *verdict) apply(a rules.Answer, limit int) bool {
	own := &v.Finding
	if v.Report {
		own = &v.Reported
	}
	if a.Action == filter.Mask && (len(a.Text) > limit || len(a.Text) == 0 && own.Action < filter.Mask) {
		return false
	}
	if a.Action == filter.Pass {
		return true
	}
	if a.Action == filter.Mask && own.Action <= filter.Mask {
		v.text = a.Text
	}
	if a.Action > own.Action {
		*own = rules.Finding{Action: a.Action, Set: rules.HookSet, Categories: a.Categories}
	}
	v.reason = a.Reason
	return true
}

// A reportedPublish is the upstream.Owner of a publish that is reported to moderators
// once it is committed.
type reportedPublish struct {
	publisher
	moderationFeed *moderationFeed
	room           string
	item           *upstream.Message
}

// Answered implements upstream.Owner.
func (w *reportedPublish) Answered(p *upstream.Publish, r *rpc.Result) {
	w.publisher.Answered(p, r)
	if protocol.Code(r.GetCode()) == protocol.OK {
		defer w.guard()
		w.moderationFeed.report(w.room, w.item)
	}
}

func blocked() *protocol.Error {
	return protocol.Errorf(protocol.Blocked, "the message breaks the rules of this room")
}

func held() *protocol.Error {
	return protocol.Errorf(protocol.Held, "the message is waiting for approval by a moderator")
}

func (s *Server) unchecked() *protocol.Error {
	e := &protocol.Error{Code: protocol.Unchecked, Message: "the message could not be checked because the external check is not responding; send it again", RetryAfter: uncheckedWait}
	if s.cfg.Hook != nil {
		e.RetryAfter = ceilMS(s.cfg.Hook.Wait())
	}
	return e
}
