package upstream

import (
	"context"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// results applies core's results to their lane, and delivers the responses to their owners.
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

	// If the lease has expired, core has dropped our members, so we must resend them.
	if laneWasUnknown {
		s.markShardRooms(r.GetShard(), func(rr *roomRoster) { rr.replaceAll = true })
	} else if leaseInDoubt {
		s.markShardRooms(r.GetShard(), (*roomRoster).restate)
	}

	for _, resp := range responses {
		if code := protocol.Code(resp.result.GetCode()); code != protocol.OK {
			s.met.refused.WithLabelValues(code.Name()).Inc()
		}
	}
	pass(responses)

	// Unblock rooms before the clients get their replies, so that their next publishes are accepted.
	if hasBlocked {
		s.mu.Lock()
		l.release()
		s.mu.Unlock()
		s.signal()
	}

	flush(responses)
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
		expired := l.expire(now, s.cfg.Hold)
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
		for _, o := range l.queue {
			if !o.ownerWaits() {
				continue
			}
			code := protocol.Unavailable
			if o.tried {
				code = protocol.Timeout
			}
			responses = append(responses, o.response(&rpc.Result{Code: uint32(code), RetryAfterMs: 1000}))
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
	pass(responses)
	flush(responses)
}

func pass(responses []response) {
	for _, resp := range responses {
		if resp.done != nil {
			resp.done(resp.result)
			continue
		}
		resp.publish.Owner.OnResult(resp.publish, resp.result)
	}
}

func flush(responses []response) {
	for _, resp := range responses {
		if resp.done == nil {
			resp.publish.Owner.Flush()
		}
	}
}
