package upstream

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/grpc"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// minResetWait is the shortest interval before a reset lane restarts. It prevents a busy
// loop while a shard has no leader.
const minResetWait = 10 * time.Millisecond

// sendLanes sends the lanes' proposals on an attach stream.
func (c *Client) sendLanes(ctx context.Context, l *link, stream grpc.BidiStreamingClient[rpc.AttachRequest, rpc.AttachResponse]) error {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()

	var proposals []*rpc.Proposal
	hello := l.hello // nil during the interval after a hello
	var helloAllowed <-chan time.Time
	for {
		var nextDue time.Time
		proposals, nextDue = c.takeProposals(proposals[:0])
		for _, p := range proposals {
			if err := stream.Send(&rpc.AttachRequest{Frame: &rpc.AttachRequest_Proposal{Proposal: p}}); err != nil {
				return fmt.Errorf("send to core: %w", err)
			}
			c.met.proposals.Inc()
		}
		if len(proposals) > 0 {
			continue
		}

		// Nothing is ready. Sleep until a proposal is due, or until something changes.
		wait := time.Hour
		if !nextDue.IsZero() {
			wait = max(time.Until(nextDue), 0)
		}
		timer.Reset(wait)

		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-c.wake:
		case <-timer.C:
		case <-helloAllowed:
			hello = l.hello
		case <-hello:
			if err := stream.Send(c.edge()); err != nil {
				return fmt.Errorf("send to core: %w", err)
			}
			// Further requests during the interval are combined into one hello.
			hello = nil
			helloAllowed = time.After(helloInterval)
		}
	}
}

// takeProposals collects the proposals that can be sent now. It also returns when the
// next one will be ready; zero: when something changes.
func (c *Client) takeProposals(proposals []*rpc.Proposal) ([]*rpc.Proposal, time.Time) {
	now := time.Now()
	var next time.Time
	wakeBy := func(t time.Time) {
		if !t.IsZero() && (next.IsZero() || t.Before(next)) {
			next = t
		}
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	for _, ln := range c.lanes {
		// A lane that was reset starts its next generation when its backoff has passed.
		if !ln.open && !ln.resumeAt.IsZero() {
			if now.Before(ln.resumeAt) {
				wakeBy(ln.resumeAt)
				continue
			}
			ln.restart(c.lease(), now)
			if len(ln.late) > 0 {
				notify(c.expiry)
			}
		}

		sentBefore := ln.sent
		p, due := ln.take(now)
		if p != nil {
			proposals = append(proposals, p)
			c.met.commands.Add(float64(ln.sent - sentBefore))
		}
		wakeBy(due)
	}
	return proposals, next
}

// receiveLanes reads an attach stream. It never waits for a client.
func (c *Client) receiveLanes(ctx context.Context, l *link) error {
	defer close(l.inbox.frames)
	for {
		m, err := l.attach.Recv()
		if err != nil {
			return fmt.Errorf("receive from core: %w", err)
		}

		l.hears()
		c.control.set(m.GetControlTimeMs(), time.Now())
		if m.GetFrame() == nil || m.GetShare() != nil { // a beat
			c.load.setQuota(m.GetDrainQuota())
		}

		switch f := m.GetFrame().(type) {
		case *rpc.AttachResponse_Health:
			l.hearsHealth(f.Health, time.Now())
		case *rpc.AttachResponse_Share:
			c.load.setShare(f.Share)
		default:
			if !l.inbox.put(ctx, m) {
				return ctx.Err()
			}
		}
	}
}

// handle handles a frame from a link's inbox.
func (c *Client) handle(l *link, m *rpc.AttachResponse) (err error) {
	switch f := m.GetFrame().(type) {
	case *rpc.AttachResponse_Results:
		c.results(f.Results)
	case *rpc.AttachResponse_Reset_:
		c.reset(f.Reset_)
	case *rpc.AttachResponse_State:
		err = c.receiveState(l, f.State)
	case *rpc.AttachResponse_Changes:
		err = c.receiveChanges(l, f.Changes)
	case *rpc.AttachResponse_Disconnects:
		c.disconnects.add(f.Disconnects)
	case *rpc.AttachResponse_Welcome:
		err = c.receiveState(l, f.Welcome.GetState())
		if err == nil {
			c.welcome.Store(f.Welcome)
		}
	}
	return err
}

// results applies core's results to their lane, and delivers the responses to their owners.
func (c *Client) results(r *rpc.ProposalResults) {
	c.delivering.Lock()
	defer c.delivering.Unlock()

	c.mu.Lock()
	l := c.lanes[r.GetShard()]
	if l == nil {
		c.mu.Unlock()
		return
	}

	responses, laneWasUnknown := l.results(r, time.Now())
	hasUnsent := len(l.queue) > l.sent
	hasBlocked := len(l.blocked) > 0
	presencePending := l.morePresence
	leaseInDoubt := l.lease.mayHaveExpired(c.cfg.TTL)
	c.mu.Unlock()

	if hasUnsent {
		c.signal()
	}

	// If the lease has expired, core has dropped our members, so we must resend them.
	if laneWasUnknown {
		c.markShardRooms(r.GetShard(), func(rr *roomRoster) { rr.full = true })
	} else if leaseInDoubt {
		c.markShardRooms(r.GetShard(), (*roomRoster).restate)
	}

	for _, resp := range responses {
		if code := protocol.Code(resp.result.GetCode()); code != protocol.OK {
			c.met.refused.WithLabelValues(code.Name()).Inc()
		}
	}
	pass(responses)

	// Unblock rooms before the clients get their replies, so that their next publishes are accepted.
	if hasBlocked {
		c.mu.Lock()
		l.release()
		c.mu.Unlock()
		c.signal()
	}

	flush(responses)
	c.responsesDelivered(l)

	if presencePending {
		c.queuePresence()
	}
}

// responsesDelivered lets a lane continue after the owners of its publishes have received
// their responses.
func (c *Client) responsesDelivered(l *lane) {
	c.mu.Lock()
	hadBlocked := len(l.blocked) > 0
	l.responsesDelivered()
	c.mu.Unlock()

	if hadBlocked {
		c.signal()
	}
}

// reset starts the next generation of a lane, after the backoff that core requested.
func (c *Client) reset(r *rpc.LaneReset) {
	now := time.Now()
	c.mu.Lock()
	if l := c.lanes[r.GetShard()]; l != nil && l.open && l.generation == r.GetGeneration() {
		wait := max(time.Duration(r.GetRetryAfterMs())*time.Millisecond, minResetWait)
		l.stop(now.Add(min(wait, maxBackoff)), now)
		if code := protocol.Code(r.GetCode()); code == protocol.DiskFull || code == protocol.Overloaded {
			l.waiting = time.Time{} // the leader has responded, and would say the same through any node
		}
	}
	c.mu.Unlock()

	c.met.resets.WithLabelValues(protocol.Code(r.GetCode()).Name()).Inc()
	c.signal()
}

// runTimers does the work that depends only on time: presence commands, sums of reactions,
// and renewals of leases. It never waits for a client.
func (c *Client) runTimers(ctx context.Context) {
	tick := time.NewTicker(timerEvery)
	defer tick.Stop()
	renew := time.NewTicker(c.cfg.TTL / 3)
	defer renew.Stop()
	react := time.NewTicker(protocol.ReactionInterval)
	defer react.Stop()

	var gathered <-chan time.Time // nil: no new room waits
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			c.running(time.Now())
			notify(c.expiry)
			c.queuePresence()
		case <-react.C:
			c.sendReactions()
		case <-c.roster.hurry:
			if gathered == nil {
				gathered = time.After(gatherRooms)
			}
		case <-gathered:
			gathered = nil
			c.queuePresence()
			c.roster.hurryUnsent()
		case <-renew.C:
			c.renewLeases()
		}
	}
}

// runExpiry calls expire on request. That takes the locks of clients, so it has a goroutine of its own.
func (c *Client) runExpiry(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-c.expiry:
			c.expire()
		}
	}
}

// expire responds to the commands that have waited for too long.
func (c *Client) expire() {
	now := time.Now()
	var responses []response
	var lanes []*lane

	c.delivering.Lock()
	defer c.delivering.Unlock()

	c.mu.Lock()
	for _, l := range c.lanes {
		expired := l.expire(now, c.cfg.Hold)
		if len(expired) > 0 {
			responses = append(responses, expired...)
			lanes = append(lanes, l)
		}
	}
	c.mu.Unlock()

	for _, resp := range responses {
		c.met.refused.WithLabelValues(protocol.Code(resp.result.GetCode()).Name()).Inc()
	}
	deliver(responses)

	for _, l := range lanes {
		c.responsesDelivered(l)
	}
}

// renewLeases queues a lease on each open lane.
func (c *Client) renewLeases() {
	c.mu.Lock()
	for _, l := range c.lanes {
		if l.open {
			_ = l.push(&op{kind: opLease, data: c.lease()})
		}
	}
	c.mu.Unlock()

	c.signal()
	c.sendHello()
}
