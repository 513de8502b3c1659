package upstream

import (
	"context"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// results handles core's answer to a proposal. It updates the lane, which is this edge's queue of commands for one shard,
// and delivers each response to its owner: the caller that submitted the command.
func (s *laneSet) results(r *rpc.ProposalResults) {
	s.delivering.Lock()
	defer s.delivering.Unlock()

	s.mu.Lock()
	l := s.byShard[r.GetShard()]
	if l == nil {
		s.mu.Unlock()
		return
	}

	responses, laneWasUnknown := l.results(r, time.Now())
	hasUnsent := len(l.queue) > l.sent
	hasBlocked := len(l.blocked) > 0
	presencePending := l.morePresence
	leaseInDoubt := l.lease.mayHaveExpired(s.cfg.TTL)
	s.mu.Unlock()

	if hasUnsent {
		s.signal()
	}

	// Core drops this edge's room members when the lane's lease expires. If core did not know the lane, replace its member
	// lists. If the lease only may have expired, resend the members without clearing the lists, so that nobody seems to leave.
	if laneWasUnknown {
		s.markShardRooms(r.GetShard(), func(rr *roomRoster) { rr.replaceAll = true })
	} else if leaseInDoubt {
		s.markShardRooms(r.GetShard(), (*roomRoster).markAllForResend)
	}

	for _, resp := range responses {
		if code := protocol.Code(resp.result.GetCode()); code != protocol.OK {
			s.met.refused.WithLabelValues(code.Name()).Inc()
		}
	}
	notifyOwners(responses)

	// Unblock rooms before the clients get their replies, so that their next publishes are accepted.
	if hasBlocked {
		s.mu.Lock()
		l.release()
		s.mu.Unlock()
		s.signal()
	}

	flushOwners(responses)
	s.responsesDelivered(l)

	if presencePending {
		s.queuePresence()
	}
}

// responsesDelivered lets a lane continue after the owners of its publishes have received
// their responses.
func (s *laneSet) responsesDelivered(l *lane) {
	s.mu.Lock()
	hadBlocked := len(l.blocked) > 0
	l.responsesDelivered()
	s.mu.Unlock()

	if hadBlocked {
		s.signal()
	}
}

// runExpiry calls expire on request. That takes the locks of clients, so it has a goroutine of its own.
func (s *laneSet) runExpiry(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.expiry:
			s.expire()
		}
	}
}

// expire responds to the commands that have waited for too long.
func (s *laneSet) expire() {
	now := time.Now()
	var responses []response
	var lanes []*lane

	s.delivering.Lock()
	defer s.delivering.Unlock()

	s.mu.Lock()
	for _, l := range s.byShard {
		expired := l.expire(now, s.cfg.BufferTimeout)
		if len(expired) > 0 {
			responses = append(responses, expired...)
			lanes = append(lanes, l)
		}
	}
	s.mu.Unlock()

	for _, resp := range responses {
		s.met.refused.WithLabelValues(protocol.Code(resp.result.GetCode()).Name()).Inc()
	}
	deliver(responses)

	for _, l := range lanes {
		s.responsesDelivered(l)
	}
}

// close responds to all unanswered commands, and empties the lanes.
func (s *laneSet) close() {
	s.mu.Lock()
	var responses []response
	for _, l := range s.byShard {
		responses = append(responses, l.givenUp...)
		for _, pending := range l.queue {
			if !pending.ownerWaits() {
				continue
			}
			// A command that was sent may have been applied, so it gets Timeout, which means that the outcome is unknown.
			code := protocol.Unavailable
			if pending.tried {
				code = protocol.Timeout
			}
			responses = append(responses, pending.response(&rpc.Result{Code: uint32(code), RetryAfterMs: 1000}))
		}
		l.queue = nil
		l.sent = 0
		l.givenUp = nil
	}
	s.mu.Unlock()

	deliver(responses)
}

// deliver passes the responses to their owners, then calls Flush for each.
func deliver(responses []response) {
	notifyOwners(responses)
	flushOwners(responses)
}

// notifyOwners hands each result to the command's callback or, if it has none, to the owner of the publish.
func notifyOwners(responses []response) {
	for _, resp := range responses {
		if resp.done != nil {
			resp.done(resp.result)
			continue
		}
		resp.publish.Owner.OnResult(resp.publish, resp.result)
	}
}

// flushOwners tells the owners of publishes to send their clients the replies that notifyOwners passed to them.
func flushOwners(responses []response) {
	for _, resp := range responses {
		if resp.done == nil {
			resp.publish.Owner.Flush()
		}
	}
}
