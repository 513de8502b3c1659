package webhook

import (
	"context"
	"net/http"
	"time"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// See docs/adr/0047-no-single-event-blocks-a-webhook.md for the reasons.
const (
	// divideAfter is how many failures in a row make a sender halve its requests. Status 413
	// does so at once.
	divideAfter = 3
	// rememberLimit is how long requests stay small after a 413.
	rememberLimit = 10 * time.Minute
	// skipAfter is how often an event must be refused alone before it may be skipped. With the
	// waits in between, that takes at least four minutes.
	skipAfter = 10
)

// A budget limits the bodies of a sender below the webhook's own limit.
type budget struct {
	bytes       int       // 0: no limit
	cooldownEnd time.Time // it does not grow before this time
}

func (b *budget) limit(maxBytes int) int {
	if b.bytes == 0 {
		return maxBytes
	}
	return min(b.bytes, maxBytes)
}

// grow doubles the budget after a delivery, unless the cooldown is still running. A budget of 0 stays unlimited.
func (b *budget) grow(now time.Time) {
	if now.After(b.cooldownEnd) {
		b.bytes = min(2*b.bytes, rpc.MaxBodyBytes)
	}
}

// A suspect is an event that the receiver has refused alone, with a status that may be about
// its content.
type suspect struct {
	id        string
	refusedAt time.Time // when it was last refused
	refusals  int       // in a row
}

// deliver sends the events of a batch until the receiver has accepted all of them, or an
// events.lost in place of some.
//
// When the context stream ends, no further attempt begins. An attempt in progress uses lifetime and so continues:
// core may have given the queue to another process only because the receiver is slow, and the attempt may still succeed.
func (s *sender) deliver(lifetime, stream context.Context, b readEvents) error {
	var events []Event
	for _, e := range b.GetEvents() {
		if !s.delivered.has(e.GetId()) {
			events = append(events, eventOf(e))
		}
	}

	defer s.waitingEvents.Store(0)
	for len(events) > 0 {
		s.waitingEvents.Store(int64(len(events)))
		s.oldestEventMS.Store(events[0].Time.UnixMilli())

		if err := s.target.acquireSlot(stream, s); err != nil {
			return err
		}
		if time.Since(b.at) > freshFor {
			s.target.releaseSlot()
			return errStale
		}
		handled, err := s.try(lifetime, events)
		s.target.releaseSlot()
		if err != nil {
			return err
		}

		if handled > 0 {
			s.failures = 0
			s.notBefore = time.Time{}
			s.budget.grow(time.Now())
			s.delivered.add(b.GetCursor(), events[:handled])
			events = events[handled:]
		}
	}
	return nil
}

// try sends the first events once, and returns how many were delivered or skipped. After a failure, it sets
// the time and the size of the next attempt.
func (s *sender) try(ctx context.Context, events []Event) (handled int, _ error) {
	maxBytes := int(s.target.hook.Load().BodyBytes())
	n, id, body, err := fit(s.shard, events, s.budget.limit(maxBytes))
	if err != nil {
		return 0, err
	}

	// reason says why the first event should be skipped, or is empty if it must be kept.
	// A body exceeds maxBytes only if a single event does.
	reason := rpc.LostTooLarge
	if len(body) <= maxBytes {
		out := s.target.post(ctx, id, body, events[:n])
		switch {
		case out.err == nil:
			return n, nil
		case ctx.Err() != nil:
			return 0, ctx.Err()
		case n == 1:
			reason = s.skipReason(&events[0], out)
		case out.status == http.StatusRequestEntityTooLarge:
			s.budget = budget{len(body) / 2, time.Now().Add(rememberLimit)}
			return 0, nil
		default:
			reason = ""
			if s.failures+1 >= divideAfter {
				s.budget.bytes = len(body) / 2
			}
		}
	}

	if reason != "" && s.skip(ctx, &events[0], reason, len(body)) {
		return 1, nil
	}

	s.failures++
	s.notBefore = time.Now().Add(retryDelay(s.failures, s.target.service.chance()))
	return 0, ctx.Err()
}

// skipReason returns why an event that has failed alone should be skipped, or "" if it must be kept.
// A receiver that is down, overloaded or at another address says nothing about the event.
func (s *sender) skipReason(e *Event, out outcome) (reason string) {
	previous := s.suspect
	s.suspect = suspect{}
	switch out.status {
	case http.StatusRequestEntityTooLarge:
		if out.retryAfter == 0 { // otherwise it is temporary: RFC 9110, 15.5.14
			return rpc.LostTooLarge
		}
	case http.StatusBadRequest, http.StatusForbidden, http.StatusNotAcceptable, http.StatusUnprocessableEntity, http.StatusInternalServerError:
		if previous.id != e.ID {
			previous = suspect{}
		}
		s.suspect = suspect{e.ID, time.Now(), previous.refusals + 1}

		// A receiver whose database is down may return 500 for all events that it stores, and
		// still accept events.lost. So it must have accepted another event of this type
		// since the previous refusal.
		eventIsCause := out.status != http.StatusInternalServerError || s.target.acceptedAt(e.Type).After(previous.refusedAt)
		if s.suspect.refusals >= skipAfter && eventIsCause {
			return rpc.LostRefused
		}
	}
	return ""
}

// skip sends events.lost in place of an event, and reports whether the receiver has accepted it.
// If not, the next attempt is with the event itself again. So a receiver that refuses
// everything loses nothing.
func (s *sender) skip(ctx context.Context, e *Event, reason string, bytes int) bool {
	if e.Type == rpc.EventLost {
		return false // an events.lost cannot be replaced by another one
	}
	lost := []Event{e.lost(reason)}
	id, body, err := encode(s.shard, lost)
	if err != nil || s.target.post(ctx, id, body, lost).err != nil {
		s.suspect = suspect{}
		return false
	}
	s.target.service.skipped(s.target.name, e, reason, bytes)
	return true
}
