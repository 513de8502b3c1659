package rooms

import (
	"context"
	"slices"

	"github.com/barrage-im/barrage/edge-node/overload"
	"github.com/barrage-im/barrage/edge-node/upstream"
	"github.com/barrage-im/barrage/filter"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops/trace"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Limits for publishes that wait in a checkQueue.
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
)

// A checkQueue has a sender's messages to one room that have not been sent to core,
// because the first of them waits for the admission check, the moderation hook, the look-up
// of its key or the moderation feed. Later publishes wait behind it even if they need no check, so that the
// order is kept. Their order numbers are used, and they count as unanswered.
type checkQueue struct {
	room      string
	publishes []*queuedPublish // never empty while in Sender.queued; publishes[0] is not ready
}

// A queuedPublish is a publish in a checkQueue.
type queuedPublish struct {
	// Set when made, never changed.
	sender  *Sender
	queue   *checkQueue
	policy  *rpc.Policy
	role    string // of the author
	backEnd bool
	profile []byte
	class   overload.Class  // of the message
	source  overload.Source // for the memory that it uses
	size    int
	final   bool          // the message cannot be a retry and its sender's role is known, so a refusal may skip the look-up
	trace   trace.Context // for the external checks
	out     upstream.Publish
	message upstream.Message

	application string // the prefix of the token's issuer, which selects its part of the audit log

	// Guarded by the sender's mu.
	next    step
	cancel  context.CancelFunc // cancels the latest call of the admission check or the hook; nil: there was none
	verdict verdict
	ready   bool            // the decision is made
	gone    bool            // removed from the queue: later responses are ignored
	err     *protocol.Error // why the message is refused
	stored  *rpc.Result     // the message is a retry, and this is core's response

	stillHeld *protocol.Error // the message is a retry whose first copy waits for review, and this is its refusal
}

// A step is something that a queuedPublish may have to wait for. They are taken in this order.
type step uint8

const (
	stepAdmission step = iota // ask the admission check
	stepHook                  // ask the moderation hook
	stepLookUp                // before refusing the message, ask core whether it is the retry of a stored one
	stepFeed                  // report a blocked or held message to moderators
	stepNone                  // no step is left
)

// forward sends a publish to core, or adds it to the room's check queue. It copies the message
// if it has to keep it. Caller holds mu.
func (s *Sender) forward(out *upstream.Publish, d *draft, v *verdict, needsAdmission bool) *protocol.Error {
	queue := s.queueOf(out.Room)
	needsChecks := d.refusal != nil || needsAdmission || hasHook(d.policy) || v.Action >= filter.Hold
	if queue == nil && !needsChecks {
		return s.sendToCore(out, &d.message, v)
	}

	publish := s.newQueued(out, d, v)
	if err := publish.reserve(); err != nil {
		return err
	}
	if !needsAdmission {
		publish.next = stepHook
	}
	publish.ready = publish.proceed()

	switch {
	case publish.ready && publish.err != nil:
		publish.remove()
		return publish.err
	case publish.ready && queue == nil:
		defer publish.remove()
		return s.sendToCore(&publish.out, &publish.message, &publish.verdict)
	case queue == nil:
		queue = &checkQueue{room: out.Room}
		s.queued = append(s.queued, queue)
	}

	publish.queue = queue
	queue.publishes = append(queue.publishes, publish)
	return nil
}

// reserve counts a publish as waiting, if there is capacity for it. Caller holds the sender's mu.
func (j *queuedPublish) reserve() *protocol.Error {
	s := j.sender
	if s.waitingBytes+j.size > s.maxWaiting || !s.svc.overload.Reserve(&s.svc.waitingBytes, j.source, j.size) {
		return overloaded("too many messages are being checked; wait for their answers", 200)
	}

	s.waitingBytes += j.size
	s.svc.waitingPublishes.Add(1)
	return nil
}

func (s *Sender) newQueued(out *upstream.Publish, d *draft, v *verdict) *queuedPublish {
	j := &queuedPublish{
		sender:      s,
		policy:      d.policy,
		role:        string(d.role),
		backEnd:     d.backEnd,
		profile:     d.profile,
		class:       d.class,
		source:      overload.Source{Class: out.Class, Room: out.Room},
		final:       d.newKey && !d.roleUnknown,
		trace:       d.trace,
		out:         *out,
		message:     d.message,
		application: d.application,
		verdict:     *v,
		err:         d.refusal,
	}
	if !j.passes() { // refused messages get the smallest share, so that spam cannot fill the queues
		j.source.Class = overload.Bulk
	}

	// The caller may reuse its buffers while the publish waits.
	m := &j.message
	m.Key = slices.Clone(m.Key)
	m.Kind = slices.Clone(m.Kind)
	m.Text = slices.Clone(m.Text)
	m.Data = slices.Clone(m.Data)
	j.size = queuedOverhead + len(m.Key) + len(m.Kind) + len(m.Text) + len(m.Data) + len(m.Facts) + len(m.Danmaku)
	return j
}

// proceed takes the next steps. It returns false if it has to wait for one, whose response calls
// resume. Caller holds the sender's mu, so no response can arrive before the publish is in its queue.
func (j *queuedPublish) proceed() (decided bool) {
	for waits := false; !waits; {
		current := j.next
		j.next++

		switch current {
		case stepAdmission:
			waits = j.checkAdmission()
		case stepHook:
			if j.err == nil && j.verdict.Action <= filter.Hold && hasHook(j.policy) {
				waits = j.admitEarly() && j.callHook()
			}
		case stepLookUp:
			if !j.passes() {
				j.sender.svc.core.Refund(&j.out)
			}
			shed := j.err != nil && j.err.Code == protocol.Overloaded
			if !j.passes() && !shed {
				waits = j.lookUp()
			}
		case stepFeed:
			if j.err == nil {
				waits = j.blockOrHold()
			}
		case stepNone:
			return true
		}
	}
	return false
}

// resume continues after a step that had to wait. onResult stores the step's result.
func (j *queuedPublish) resume(onResult func()) {
	defer j.sender.recoverPanic()
	j.sender.mu.Lock()
	defer j.sender.mu.Unlock()
	if j.gone {
		return
	}

	onResult()
	if j.proceed() {
		j.release()
	}
}

// passes reports whether nothing has stopped the message so far.
func (j *queuedPublish) passes() bool { return j.err == nil && j.verdict.Action < filter.Hold }

// release marks a publish as ready, and sends or refuses the ready ones at the front of
// its queue. Caller holds the sender's mu.
func (j *queuedPublish) release() {
	// A draining edge must not seem idle while a publish moves from the queue to its lane.
	j.sender.svc.waitingPublishes.Add(1)
	defer j.sender.svc.waitingPublishes.Add(-1)

	j.ready = true
	queue := j.queue
	for len(queue.publishes) > 0 && queue.publishes[0].ready {
		first := queue.publishes[0]
		first.remove()
		queue.publishes = queue.publishes[1:]
		if first.stored != nil {
			j.sender.acknowledgeLocked(&first.out, first.stored)
			continue
		}

		err := first.err
		if err == nil {
			err = j.sender.sendToCore(&first.out, &first.message, &first.verdict)
		}
		if err != nil {
			j.sender.refuseLocked(&first.out, err)
		}
	}

	if len(queue.publishes) == 0 {
		j.sender.removeQueue(queue)
	}
	j.sender.publisher.Flush()
}

// refuseQueue refuses the publishes that wait in a room behind one that was refused
// temporarily. Core does the same, so the publisher sends all of them again, in order.
// Caller holds mu.
func (s *Sender) refuseQueue(room string) {
	queue := s.queueOf(room)
	if queue == nil {
		return
	}

	publishes := queue.publishes
	queue.publishes = nil
	s.removeQueue(queue)
	for _, j := range publishes {
		j.remove()
		s.refuseLocked(&j.out, publishError(protocol.OutOfOrder, nil))
	}
}

func (s *Sender) removeQueue(queue *checkQueue) {
	s.queued = slices.DeleteFunc(s.queued, func(other *checkQueue) bool { return other == queue })
}

// queueOf returns the check queue of a room, or nil if no publish waits there. Caller holds mu.
func (s *Sender) queueOf(room string) *checkQueue {
	for _, queue := range s.queued {
		if queue.room == room {
			return queue
		}
	}
	return nil
}

// remove removes a publish from the counters of waiting messages and cancels its check.
// Caller holds the sender's mu.
func (j *queuedPublish) remove() {
	j.gone = true
	if j.cancel != nil {
		j.cancel()
	}

	j.sender.waitingBytes -= j.size
	j.sender.svc.waitingPublishes.Add(-1)
	j.sender.svc.waitingBytes.Remove(j.source, j.size)
}
