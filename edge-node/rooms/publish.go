package rooms

import (
	"cmp"
	"sync"
	"time"

	"github.com/barrage-im/barrage/edge-node/activity"
	"github.com/barrage-im/barrage/edge-node/overload"
	"github.com/barrage-im/barrage/edge-node/upstream"
	"github.com/barrage-im/barrage/filter"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops/trace"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/survival"
)

// A Publisher is the source of a Sender's messages: a connection, or a request. It keeps its
// messages in order, and receives their outcomes. The Sender calls Expect, Sent and Settled with
// its own lock held, so they do not overlap, and must neither block nor call the Sender.
type Publisher interface {
	Caller
	// Expect is the last check of a message. It refuses one that would overtake an earlier
	// message to the room, which was refused temporarily.
	Expect(room string, order uint64) *protocol.Error
	// Sent follows Expect if the message is on its way. Settled will report its outcome.
	Sent(room string, order uint64)
	Settled(id uint64, room string, order uint64, o Outcome)
	// Flush follows a series of outcomes, so that the replies can be sent in one write.
	Flush()
	// Abort is called after a panic. Outcomes may have been lost.
	Abort()
}

// An Outcome is the result of a publish.
type Outcome struct {
	Seq       uint64
	TimeMS    int64
	Epoch     uint64
	Survive   string
	Duplicate bool
	Shadow    bool            // only the author and moderators see it; set only for services
	Masked    string          // the stored text, if the filter has changed it
	Rule      string          // the spam rule that has changed it, if one has
	Err       *protocol.Error // the message is not stored, or the outcome is unknown
}

// A Sender takes the messages of one publisher to core. Each message passes these steps:
//
//	admit       fields, rights, sanctions
//	limitRate   rate limit
//	send        filter rules, spam rules, order
//	forward     admission check, moderation hook, key look-up or moderation feed, if the message needs them
//	sendToCore  masks the text, and queues the message for its shard
//	OnResult    reports core's response to the publisher
//
// A message that is refused for what it says or for who sends it may be the retry of a stored one.
// So it continues to the look-up of its key, in retry.go.
//
// One goroutine at a time may call Publish and Close.
type Sender struct {
	// Set when made, never changed.
	svc        *Service
	publisher  Publisher
	caller     Caller // publisher, or the request that it belongs to
	isRequest  bool   // the publisher is a request, not a connection
	maxWaiting int    // the limit of waitingBytes
	meter      *activity.SenderMeter

	// The room of the last message, because publishers rarely change rooms. Owned by Publish.
	room    string // a valid name, or empty
	rateKey string
	class   overload.Class

	// mu is held from the check of a message's order until the message is in its lane, or in the
	// room's check queue. Upstream continues with a room's later publishes only after OnResult has
	// returned for a refused one, so no publish can overtake a refused publish.
	mu           sync.Mutex
	queued       []*checkQueue // of those rooms in which messages wait
	waitingBytes int           // bytes in queued
	// pending counts this sender's unanswered publishes by priority (upstream.Publish.Overtakes).
	// A new publish must not get a higher priority than any of them.
	pending [rpc.PriorityReserved + 1]int
	// upstream is this sender as the lanes know it.
	upstream upstream.Sender
}

// NewSender returns the Sender for a connection.
func (s *Service) NewSender(p Publisher) *Sender {
	return &Sender{svc: s, publisher: p, caller: p, meter: s.meter.NewSender(p.Claims()), maxWaiting: maxWaiting, class: overload.Chat}
}

// CountRefusal counts a message that was refused. The Sender itself counts those that it reports to its Publisher.
func (s *Sender) CountRefusal(err *protocol.Error) {
	s.svc.CountRefusal(err)
	s.meter.Refused(err)
}

// Class returns the class of the last message, as a guess for the next one.
func (s *Sender) Class() overload.Class { return s.class }

// Timeout returns the time after which a message must not be stored any more.
func (s *Sender) Timeout(p *protocol.Publish) time.Duration {
	return cmp.Or(time.Duration(p.TimeoutMS)*time.Millisecond, s.svc.limits.PublishTimeout)
}

// Room checks the name of a room and returns it as a string. It does not allocate if the last
// message went to the same room.
func (s *Sender) Room(name []byte) (string, *protocol.Error) {
	if string(name) != s.room || len(name) == 0 {
		room := string(name)
		if _, err := protocol.CanonicalRoom(room); err != nil {
			return "", AsError(err)
		}
		s.room = room
		s.rateKey = rateKey(s.publisher.Claims().User, room)
	}
	return s.room, nil
}

// Publish checks a message and sends it on its way. If it returns nil, the publisher's Settled
// gets the outcome. p is not used after the call. Its timeout includes the time that it has waited unread.
func (s *Sender) Publish(p *protocol.Publish, waited time.Duration) *protocol.Error {
	now := time.Now()
	d, err := s.admit(p, author{})
	if err == nil {
		err = s.limitRate(&d, now)
	}
	if err != nil {
		s.class = overload.Chat // a flood above its rate has no priority
		return err
	}

	s.class = d.class
	d.waited = waited
	return s.send(p, &d, now)
}

// send applies the filter rules to a message, and forwards it. The message arrived at now.
func (s *Sender) send(p *protocol.Publish, d *draft, now time.Time) *protocol.Error {
	svc := s.svc
	claims := s.publisher.Claims()

	// Slow mode. Where core enforces it, this edge only predicts the refusal, and still sends the message.
	var tooSoon *protocol.Error
	if d.refusal == nil && !claims.Service {
		tooSoon = svc.rates.allowSlow(d.rateKey, d.room, &d.message, d.policy, now)
		if tooSoon != nil && !svc.coreAppliesSlowMode(d) {
			d.refusal = tooSoon
		}
	}

	admissionKnown := true // false: the admission check has to be queried
	if d.refusal == nil {
		d.refusal, admissionKnown = svc.knownAdmission(s.caller, d.room, d.policy)
	}

	var v verdict
	if d.refusal == nil {
		v = svc.evaluate(d, tooSoon != nil, now)
	}

	out := upstream.Publish{Room: d.room, Deadline: now.Add(s.Timeout(p) - d.waited), Owner: s, ID: p.ID, Order: p.Order, ReceivedAt: now, Class: d.class}
	out.Sender = &s.upstream
	if tooSoon != nil {
		out.Class = overload.Bulk // core will probably refuse it
		out.RefusalPolicy = d.policy
	}
	if d.class != overload.Bulk { // an import does not count for the room's rate
		out.Policy = d.policy
	}

	// Publishes with the same OrderingKey stay in order even if one of them fails.
	if p.Order != 0 || s.isRequest {
		out.OrderingKey = s
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.publisher.Expect(d.room, p.Order); err != nil {
		return err
	}

	var traced bool
	d.trace, traced = svc.tracer.choose(claims, d.room, p.Traceparent, now)
	if traced {
		out.Trace = beginTrace(d.trace, &out, d.policy)
		out.Trace.Set(trace.AttrSize, len(p.Text)+len(p.Data))
		d.trace = out.Trace.Context
	}

	if err := s.forward(&out, d, &v, !admissionKnown); err != nil {
		svc.tracer.end(&out, nil, err.Code, time.Since(now))
		return err
	}
	s.publisher.Sent(d.room, p.Order)
	return nil
}

// sendToCore sends a message to core in the form that its verdict requires. Caller holds mu.
func (s *Sender) sendToCore(out *upstream.Publish, m *upstream.Message, v *verdict) *protocol.Error {
	if out.Trace != nil {
		traceChecked(out.Trace, v, time.Now())
	}

	m.Rules = v.Rules
	if v.name != "" {
		// Core recognises a retry by the hash of the original, so take it before the name is masked.
		m.Origin = bodyHash(m)
		m.Name = v.name
		out.Sent = string(m.Text) // lets settleMasked see that only the name was masked
	}
	if v.Action == filter.Pass && v.Reported.Action == filter.Pass {
		return s.push(out, m)
	}

	item := s.svc.moderationFeed.item(out.Room, m, v, 0) // made before the text is masked
	switch v.Action {
	case filter.Flag:
		m.Verdict = rpc.VerdictFlag
	case filter.Mask:
		m.Verdict = rpc.VerdictMask
		m.Origin = cmp.Or(m.Origin, bodyHash(m))
		m.Text = v.masked(m.Text)
		out.Masked = string(m.Text)
		out.Rule = v.rule()
	case filter.Shadow:
		m.Verdict = rpc.VerdictShadow
		out.Shadow = true
	case filter.Pass, filter.Hold, filter.Block: // a passed message is unchanged; held and blocked ones are not sent from here
	}

	if item != nil {
		out.Owner = &reportedPublish{Sender: s, item: item}
	}
	return s.push(out, m)
}

// push queues a message for its shard. Caller holds mu.
func (s *Sender) push(out *upstream.Publish, m *upstream.Message) *protocol.Error {
	// A message may overtake blocked ones of a lower priority, but never this sender's own earlier messages. So raise
	// Overtakes towards the message's priority, and stop at the first level at which the sender has unanswered ones.
	priority := rpc.PriorityOf(rpc.Rank(m.Rank), m.Reserved)
	mayOvertake := out.Overtakes < priority && out.Class != overload.Bulk && s.svc.reached(rpc.LevelOverload)
	for mayOvertake && out.Overtakes < priority && s.pending[out.Overtakes] == 0 {
		out.Overtakes++
	}

	err := s.svc.core.Publish(*out, m)
	if err == nil {
		s.pending[out.Overtakes]++
		s.meter.Sent(len(m.Text) + len(m.Data))
	}
	return err
}

// OnResult implements upstream.Owner: core has responded.
func (s *Sender) OnResult(p *upstream.Publish, r *rpc.Result) {
	defer s.recoverPanic()
	s.svc.noteSlowMode(p.Room, r.GetSlowModeMs())
	s.svc.settings.learn(p.Room, r.GetSettings())

	s.mu.Lock()
	defer s.mu.Unlock()
	s.pending[p.Overtakes]--
	switch code := protocol.Code(r.GetCode()); {
	case r.GetSanction() != nil:
		s.refuseLocked(p, s.svc.sanctionRefusal(p.Room, r.GetSanction()))
	case code != protocol.OK:
		s.refuseLocked(p, s.withItem(publishError(code, r), r.GetItem()))
	default:
		s.acknowledgeLocked(p, r)
	}
}

// acknowledgeLocked reports that a message is stored. Caller holds mu.
func (s *Sender) acknowledgeLocked(p *upstream.Publish, r *rpc.Result) {
	svc := s.svc
	svc.met.published.Inc()
	took := time.Since(p.ReceivedAt)
	s.meter.Accepted(took)
	traceID := svc.tracer.end(p, r, protocol.OK, took)
	trace.Observe(svc.met.publishing, took.Seconds(), traceID)

	o := Outcome{Seq: r.GetSeq(), TimeMS: r.GetTimeMs(), Epoch: r.GetEpoch(), Survive: svc.survive(p.Room), Duplicate: r.GetDuplicate(), Masked: p.Masked, Rule: p.Rule}
	shadowed := r.GetShadow() || p.Shadow && !o.Duplicate
	o.Shadow = shadowed && s.publisher.Claims().Service

	// A duplicate reports how the first copy was stored. If that was masked, settleMasked fetches its text and calls
	// Settled.
	if o.Duplicate && svc.reached(rpc.LevelLookUp) { // the rules may have changed since the first copy
		if !r.GetMasked() {
			o.Masked, o.Rule = "", ""
		} else if s.settleMasked(p, o) {
			return
		}
	}

	s.publisher.Settled(p.ID, p.Room, p.Order, o)
}

// refuseLocked reports that this edge or core has refused a message after Sent. Caller holds mu.
func (s *Sender) refuseLocked(p *upstream.Publish, err *protocol.Error) {
	if s.isRequest && err.Code == protocol.Expired {
		// A request sets no timeout, so it is not too late for another try. To its caller
		// "expired" means that the message may have been stored long ago.
		err = &protocol.Error{Code: protocol.Unavailable, Message: "the message could not be stored in time; send it again", RetryAfter: 1000}
	}

	s.CountRefusal(err)
	s.svc.tracer.end(p, nil, err.Code, time.Since(p.ReceivedAt))
	s.publisher.Settled(p.ID, p.Room, p.Order, Outcome{Err: err})
	if err.Code.Temporary() {
		s.refuseQueue(p.Room)
	}
}

// Flush implements upstream.Owner.
func (s *Sender) Flush() {
	defer s.recoverPanic()
	s.publisher.Flush()
}

// Close drops the messages that are still being checked, because the publisher is gone. A client
// that reconnects sends them again under the same keys.
func (s *Sender) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, queue := range s.queued {
		for _, publish := range queue.publishes {
			publish.remove()
		}
	}
	s.queued = nil
}

// recoverPanic recovers from a panic, and ends only this publisher.
func (s *Sender) recoverPanic() {
	if p := recover(); p != nil {
		s.svc.ReportPanic(p)
		s.publisher.Abort()
	}
}

// survive returns which failures a room's messages survive, as clients are told.
func (s *Service) survive(room string) string {
	if r := s.hub.Room(room); r != nil {
		if survive := r.Survive(); survive != "" {
			return survival.ForClients(survive)
		}
	}
	return survival.ForClients(s.core.Survive())
}
