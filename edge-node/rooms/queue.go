package rooms

import (
	"context"
	"slices"

	"github.com/barrage-im/barrage/edge-node/rules"
	"github.com/barrage-im/barrage/edge-node/upstream"
	"github.com/barrage-im/barrage/filter"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Limits for publishes that wait for the moderation hook or for a moderation feed.
const (
	// maxWaiting bounds the waiting bytes of one connection: a few of the largest messages,
	// or hundreds of lines of chat.
	maxWaiting = 256 << 10
	// maxWaitingPosts bounds those of one request of an application's server. It fits the
	// largest number of messages that a request may have, if they are lines of chat.
	maxWaitingPosts = 4 << 20
	// maxWaitingEdge bounds the waiting bytes of all publishers.
	maxWaitingEdge = 64 << 20
	// queuedOverhead is the memory that a waiting message needs besides its bytes.
	queuedOverhead = 512
	// uncheckedWait is when a client may retry if no moderation hook is configured, in
	// milliseconds.
	uncheckedWait = 1000
)

// Values of a policy's hook field: whether messages pass when the check does not answer.
const (
	hookOpen   = "open"
	hookClosed = "closed"
)

// A checkQueue has a sender's messages to one room that have not been sent to core,
// because the first of them waits for the moderation hook or for the moderation feed.
// Later publishes wait behind it even if they need no check, so that the order is kept.
// Their order numbers are used, and they count as unanswered.
type checkQueue struct {
	room      string
	publishes []*queuedPublish // never empty while in Sender.queued; publishes[0] is not ready
}

// A queuedPublish is a publish in a checkQueue. If the message is held for moderators, it
// is also the upstream.Owner of the item in the moderation feed.
type queuedPublish struct {
	// Set when made, never changed.
	from    *Sender
	queue   *checkQueue
	closed  bool // the message needs the hook's answer to pass
	limit   int  // largest text that the hook may put in place of the message's, in bytes
	size    int
	cancel  context.CancelFunc // cancels the hook's call; nil: the hook was not asked
	out     upstream.Publish
	message upstream.Message

	// Guarded by the sender's mu.
	verdict verdict
	ready   bool            // the decision is made
	gone    bool            // removed from the queue: later answers are ignored
	err     *protocol.Error // if ready: why the message is refused; nil: send it to core
}

// forward sends a publish to core, or adds it to the room's check queue. It copies m if
// it has to keep it. Caller holds mu.
func (s *Sender) forward(out *upstream.Publish, m *upstream.Message, policy *rpc.Policy, v *verdict) *protocol.Error {
	asks := policy.GetHook() == hookOpen || policy.GetHook() == hookClosed
	asks = asks && v.Action < filter.Hold
	l := s.queueOf(out.Room)
	if l == nil && !asks && v.Action < filter.Hold {
		return s.sendToCore(out, m, v)
	}
	j := s.newQueued(out, m, policy, v)
	if s.waiting+j.size > s.maxWaiting || s.svc.waitingBytes.Load()+int64(j.size) > maxWaitingEdge {
		return &protocol.Error{Code: protocol.Overloaded, Message: "too many messages are being checked; wait for their answers", RetryAfter: 200}
	}
	switch {
	case v.Action == filter.Hold:
		if err := j.store(); err != nil {
			return err
		}
	case asks && j.ask():
	case asks && j.needsAnswer():
		return s.svc.unchecked()
	case l == nil:
		return s.sendToCore(&j.out, &j.message, &j.verdict)
	default:
		j.ready = true
	}
	if l == nil {
		l = &checkQueue{room: out.Room}
		s.queued = append(s.queued, l)
	}
	j.queue, l.publishes = l, append(l.publishes, j)
	s.waiting += j.size
	s.svc.waitingPublishes.Add(1)
	s.svc.waitingBytes.Add(int64(j.size))
	return nil
}

func (s *Sender) newQueued(out *upstream.Publish, m *upstream.Message, policy *rpc.Policy, v *verdict) *queuedPublish {
	j := &queuedPublish{from: s, closed: policy.GetHook() == hookClosed, limit: int(policy.GetMessageBytes()), out: *out, message: *m, verdict: *v}
	k := &j.message
	k.Key, k.Kind, k.Text, k.Data = slices.Clone(m.Key), slices.Clone(m.Kind), slices.Clone(m.Text), slices.Clone(m.Data)
	j.size = queuedOverhead + len(m.Key) + len(m.Kind) + len(m.Text) + len(m.Data)
	return j
}

// needsAnswer reports whether the message may only pass after the hook has answered.
func (j *queuedPublish) needsAnswer() bool { return j.closed && !j.verdict.Report }

// ask sends the message to the hook. It returns false if the hook cannot be asked now.
// Caller holds the sender's mu, so hookAnswered cannot run before the publish is in its
// queue.
func (j *queuedPublish) ask() bool {
	hook := j.from.svc.hook
	if hook == nil {
		return false
	}
	m := &j.message
	ctx, cancel := context.WithCancel(j.from.svc.ctx)
	j.cancel = cancel
	if hook.Ask(ctx, &rpc.CheckRequest{
		Room: j.out.Room, User: m.User, Name: m.Name, Key: string(m.Key), Kind: string(m.Kind), Text: string(m.Text), Data: m.Data,
		Verdict: j.verdict.Action.String(), Region: j.from.svc.region,
	}, j.hookAnswered) {
		return true
	}
	cancel()
	return false
}

// hookAnswered applies the hook's answer; ok is false if the hook did not answer.
func (j *queuedPublish) hookAnswered(a rules.Answer, ok bool) {
	defer j.from.guard()
	defer j.cancel()
	j.from.mu.Lock()
	defer j.from.mu.Unlock()
	if j.gone {
		return
	}
	ok = ok && j.verdict.apply(a, j.limit)
	switch {
	case !ok && j.needsAnswer():
		j.err = j.from.svc.unchecked()
	case j.verdict.Action == filter.Hold:
		if j.err = j.store(); j.err == nil {
			return // Answered continues when the moderation feed has stored it
		}
	case j.verdict.Action == filter.Block:
		j.err = blocked()
		j.from.svc.moderationFeed.report(j.out.Room, j.from.svc.moderationFeed.item(j.out.Room, &j.message, &j.verdict))
	}
	j.release()
}

// store writes the message to the room's moderation feed. Caller holds the sender's mu.
func (j *queuedPublish) store() *protocol.Error {
	f := j.from.svc.moderationFeed
	out := upstream.Publish{Room: protocol.FeedRoom(j.out.Room), Deadline: j.out.Deadline, Owner: j}
	return j.from.svc.core.Publish(out, f.item(j.out.Room, &j.message, &j.verdict))
}

// Answered implements upstream.Owner: core has stored the item in the moderation feed, or
// refused it.
func (j *queuedPublish) Answered(_ *upstream.Publish, r *rpc.Result) {
	defer j.from.guard()
	code := protocol.Code(r.GetCode())
	err := held()
	switch {
	case code == protocol.OK || code == protocol.KeyConflict: // a conflict means that it was stored earlier, under other rules
		j.from.svc.met.items.WithLabelValues(protocol.KindHeld).Inc()
	case code.Temporary() || code >= firstInternalCode || code == protocol.Expired:
		err = publishError(code, r)
	default: // no moderator will see it, so it is not "held"
		j.from.svc.moderationFeed.lost(code)
		err = blocked()
	}
	j.from.mu.Lock()
	defer j.from.mu.Unlock()
	if !j.gone {
		j.err = err
		j.release()
	}
}

// Flush implements upstream.Owner.
func (j *queuedPublish) Flush() { j.from.Flush() }

// release marks a publish as ready, and sends or refuses the ready ones at the front of
// its queue. Caller holds the sender's mu.
func (j *queuedPublish) release() {
	// A draining edge must not seem idle while a publish moves from the queue to its lane.
	j.from.svc.waitingPublishes.Add(1)
	defer j.from.svc.waitingPublishes.Add(-1)
	j.ready = true
	l := j.queue
	for len(l.publishes) > 0 && l.publishes[0].ready {
		first := l.publishes[0]
		first.forget()
		l.publishes = l.publishes[1:]
		err := first.err
		if err == nil {
			if err = j.from.sendToCore(&first.out, &first.message, &first.verdict); err == nil {
				continue // core will answer this one
			}
		}
		j.from.refuseLocked(&first.out, err)
	}
	if len(l.publishes) == 0 {
		j.from.removeQueue(l)
	}
	j.from.to.Flush()
}

// refuseQueue refuses the publishes that wait in a room behind one that was refused
// temporarily. Core does the same, so the publisher sends all of them again, in order.
// Caller holds mu.
func (s *Sender) refuseQueue(room string) {
	l := s.queueOf(room)
	if l == nil {
		return
	}
	publishes := l.publishes
	l.publishes = nil
	s.removeQueue(l)
	for _, j := range publishes {
		j.forget()
		s.refuseLocked(&j.out, publishError(protocol.OutOfOrder, nil))
	}
}

func (s *Sender) removeQueue(l *checkQueue) {
	s.queued = slices.DeleteFunc(s.queued, func(other *checkQueue) bool { return other == l })
}

// queueOf returns the check queue of a room, or nil if no publish waits there. Caller holds mu.
func (s *Sender) queueOf(room string) *checkQueue {
	for _, l := range s.queued {
		if l.room == room {
			return l
		}
	}
	return nil
}

// forget removes a publish from the counters of waiting messages and cancels its check.
// Caller holds the sender's mu.
func (j *queuedPublish) forget() {
	j.gone = true
	if j.cancel != nil {
		j.cancel()
	}
	j.from.waiting -= j.size
	j.from.svc.waitingPublishes.Add(-1)
	j.from.svc.waitingBytes.Add(int64(-j.size))
}
