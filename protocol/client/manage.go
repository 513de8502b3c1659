package client

import (
	"errors"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/wire"
)

const (
	// moveTimeout is how long a move to another connection waits for the joins on the new one.
	moveTimeout = 5 * time.Second
	// handoverTimeout is how long it then waits for the old connection's replies. They normally take
	// milliseconds, but an edge that has lost core sends none, and nothing is published in the meantime.
	handoverTimeout = time.Second
	// awayMin and awayMax bound the time that a client spends in another region before it
	// tries to return.
	awayMin = 5 * time.Minute
	awayMax = 10 * time.Minute
)

// manage does everything that depends on time: dialling, moving, detecting silence,
// deadlines and retries.
func (c *Client) manage() {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		c.mu.Lock()
		if c.err != nil {
			c.mu.Unlock()
			return
		}
		now := time.Now()
		c.tickLocked(now)
		c.wakeAt = c.alarmLocked()
		if c.wakeAt.IsZero() {
			timer.Stop()
		} else {
			timer.Reset(c.wakeAt.Sub(now))
		}
		c.mu.Unlock()
		select {
		case <-c.kick:
		case <-timer.C:
		}
	}
}

func due(at, now time.Time) bool { return !at.IsZero() && !at.After(now) }

func (c *Client) tickLocked(now time.Time) {
	for _, l := range c.connectionsLocked() {
		if !due(l.silentAt(), now) {
			continue
		}
		if c.queue.full() {
			l.lastReceived = now // the client itself is not reading
		} else {
			c.dropLocked(l, errSilent)
		}
	}
	for _, l := range c.connectionsLocked() {
		if due(l.missedAt(), now) {
			c.missedBeatLocked(l, now)
		}
		if due(l.checkAt, now) {
			c.checkResponsesLocked(l, now)
		}
	}
	if due(c.stallCheckAtLocked(), now) {
		c.checkStallLocked(now)
	}
	c.promoteLocked(now)
	c.expireLocked(now)
	c.resumeLocked(now)
	for _, r := range c.rooms {
		if due(r.retryAt, now) {
			r.retryAt = time.Time{}
			r.enterLocked()
		}
	}
	if due(c.renewAt, now) {
		c.renewAt = time.Time{}
		l := c.current
		c.wg.Go(func() { c.renew(l) })
	}
	if c.hedging && !c.dialAt.IsZero() && c.current != nil && !c.current.suspect() {
		c.hedging, c.dialAt = false, time.Time{} // current is responding again, so no other edge is needed
	}
	if due(c.homeAt, now) {
		c.homeAt = c.returnTimeLocked(now)
		if c.next == nil && !c.dialing && c.dialAt.IsZero() {
			c.hedging = true
			c.dialLocked(c.cfg.Endpoints[0], false, 1)
		}
	}
	if c.err == nil && due(c.dialAt, now) && !c.dialing {
		endpoint, round := c.routes.next()
		c.dialLocked(endpoint, round, maxAttempts)
	}
}

// alarmLocked returns the next time at which tickLocked has something to do.
func (c *Client) alarmLocked() time.Time {
	var first time.Time
	consider := func(t time.Time) {
		if !t.IsZero() && (first.IsZero() || t.Before(first)) {
			first = t
		}
	}
	for _, l := range c.connectionsLocked() {
		consider(l.silentAt())
		consider(l.missedAt())
		consider(l.checkAt)
	}
	if c.next != nil {
		consider(c.takeOverAt)
	}
	if !c.dialing {
		consider(c.dialAt)
	}
	consider(c.stallCheckAtLocked())
	consider(c.renewAt)
	consider(c.homeAt)
	consider(c.deadlines.first())
	for _, rq := range c.backingOff {
		consider(rq.backoffUntil)
	}
	for _, r := range c.rooms {
		consider(r.retryAt)
	}
	return first
}

// dialLocked starts to connect, to at most limit endpoints at a time. For round see routes.next.
func (c *Client) dialLocked(endpoint string, round bool, limit int) {
	c.dialing, c.dialAt = true, time.Time{}
	if c.current == nil {
		c.setStateLocked(State{Phase: Connecting, Endpoint: endpoint, Err: c.state.Err})
	}
	if c.tryingSince.IsZero() {
		c.tryingSince = time.Now()
	}
	resume, reconnects := c.resume, c.reconnects
	old := c.current
	stalled := old != nil && old.stalled()
	c.wg.Go(func() {
		last, round := c.connectAny(endpoint, round, limit, resume)
		l, err, endpoint := last.conn, last.err, last.endpoint
		c.mu.Lock()
		defer c.mu.Unlock()
		c.dialing = false
		defer c.wake()
		switch {
		case err == nil && c.err != nil:
			l.conn.Close()
		case err == nil && reconnects != c.reconnects: // the token is from before Reconnect
			l.conn.Close()
			c.routes.prefer(endpoint)
			c.dialAt = time.Now()
		case err == nil && stalled && c.hedging && old == c.current && !old.suspect(): // it was only slow
			l.conn.Close()
			c.hedging, c.tryingSince = false, time.Time{}
		case err == nil:
			c.adoptLocked(l)
		case c.err == nil:
			c.log.Debug("connection attempt failed", "endpoint", endpoint, "error", err)
			c.redialLocked(endpoint, err, !round)
		}
	})
}

// adoptLocked starts to use a new connection: immediately if there is no other, or else
// when all rooms have been joined on it.
func (c *Client) adoptLocked(l *connection) {
	c.startLocked(l)
	c.startHeartbeatLocked(l)
	c.resume = l.info.resume
	c.routes.prefer(append([]string{l.endpoint}, l.others...)...)
	if c.current == nil {
		c.takeOverLocked(l, false)
	} else {
		c.next, c.takeOverAt = l, time.Now().Add(moveTimeout)
		c.hedging = false          // rooms that have moved cannot move back
		if l.info.User != c.user { // two users must not be mixed, so the move ends at once
			c.takeOverAt = time.Now()
			c.promoteLocked(c.takeOverAt)
		}
	}
	c.rejoinAllLocked()
	for _, r := range c.rooms {
		r.enterLocked()
	}
}

// takeOverLocked makes l the current connection.
func (c *Client) takeOverLocked(l *connection, moved bool) {
	c.current, c.hedging = l, false
	c.setUserLocked(l)
	c.scheduleRenewLocked()
	if l.endpoint == c.cfg.Endpoints[0] {
		c.home = l.info.Region
	}
	c.homeAt = time.Time{}
	if l.info.Region != c.home {
		c.homeAt = c.returnTimeLocked(time.Now())
	}
	if !c.everReady {
		c.everReady = true
		close(c.ready)
	}
	c.log.Debug("connected", "endpoint", l.endpoint, "session", l.info.Session, "moved", moved)
	c.setStateLocked(State{Phase: Connected, Endpoint: l.endpoint, Moved: moved})
	for cl := range c.calls {
		c.sendLocked(l, cl.frame, response{call: cl})
	}
	c.restartQueuesLocked()
	c.sendPublishesLocked()
	c.startProbeLocked(l, milliseconds(l.policy.GetTrialMs()))
}

// returnTimeLocked returns when a client in another region tries to return home. The time is
// random, so that not all clients return at once.
func (c *Client) returnTimeLocked(now time.Time) time.Time {
	return now.Add(within(awayMin, awayMax, c.cfg.Rand))
}

// moveLocked handles the server's request to move from l to another edge.
func (c *Client) moveLocked(l *connection, hint *wire.Reconnect) {
	if l != c.current {
		return
	}
	if c.hedging && !c.dialing {
		c.dialAt = time.Time{} // the server's endpoints are better
	}
	c.hedging = false
	if c.next != nil || c.dialing || !c.dialAt.IsZero() {
		return
	}
	c.routes.avoid(l.endpoint)
	c.routes.prefer(hint.GetEndpoints()...)
	c.dialAt = time.Now().Add(c.hinted(hint))
	c.log.Debug("asked to move", "reason", hint.GetReason(), "at", c.dialAt)
	c.wake()
}

// hedgeLocked dials another edge while l does not respond. l stays in use, because it may
// still recover.
func (c *Client) hedgeLocked(l *connection, now time.Time) {
	if l != c.current || c.next != nil || c.dialing || !c.dialAt.IsZero() {
		return
	}
	c.routes.avoid(l.endpoint)
	c.hedging, c.dialAt = true, now
	c.log.Debug("no answer; trying another edge", "endpoint", l.endpoint)
}

// hinted returns a random wait within the bounds of the server's hint.
func (c *Client) hinted(hint *wire.Reconnect) time.Duration {
	low := time.Duration(hint.GetWaitMinMs()) * time.Millisecond
	return within(low, time.Duration(hint.GetWaitMaxMs())*time.Millisecond, c.cfg.Rand)
}

// promoteLocked lets next take over when nothing is lost by it: every room has been
// joined on next, and the old connection has no publishes in flight, or does not
// respond. A move that takes too long is completed anyway. That is safe but slower,
// because publishes are sent again under their keys and rooms resume by seq.
func (c *Client) promoteLocked(now time.Time) {
	l, old := c.next, c.current
	if l == nil {
		return
	}
	if old != nil && now.Before(c.takeOverAt) {
		for _, r := range c.rooms {
			if r.owner != l && !r.state.Rejoining {
				return
			}
		}
		if old.inFlight > 0 && !old.suspect() {
			if soon := now.Add(handoverTimeout); soon.Before(c.takeOverAt) {
				c.takeOverAt = soon
				c.wake()
			}
			c.draining = true
			return
		}
	}
	c.next, c.current, c.draining = nil, nil, false
	if old != nil {
		c.wasStableLocked(old)
		c.unsendLocked(old)
		for _, r := range c.rooms {
			r.detachLocked(old)
		}
		c.dropLocked(old, errMoved)
	}
	c.takeOverLocked(l, true)
}

// wasStableLocked reports whether l, which has ended, was stable. If so, it resets the
// counts of earlier failures.
func (c *Client) wasStableLocked(l *connection) bool {
	stable := time.Since(l.since) >= stableAfter
	if stable {
		c.retry.rounds, c.brief, c.routes.unstable = 0, 0, nil
	}
	return stable
}

// lostLocked updates the client after l has ended.
func (c *Client) lostLocked(l *connection) {
	if c.err != nil {
		return
	}
	switch l {
	case c.next:
		c.next, c.draining = nil, false
		for _, r := range c.rooms {
			// The client ignored what the current connection sent for rooms that had
			// moved to the next one. These rooms resume on the connection that is dialled
			// now.
			r.detachLocked(l)
		}
		c.redialLocked(l.endpoint, l.err, false)
		if c.err == nil {
			c.sendPublishesLocked()
		}
	case c.current:
		c.current = nil
		c.renewAt, c.homeAt = time.Time{}, time.Time{}
		c.unsendLocked(l)
		for _, r := range c.rooms {
			r.detachLocked(l)
		}
		if !c.wasStableLocked(l) {
			c.brief++
			if c.brief > shortLived {
				c.routes.markUnstable(l.endpoint)
			}
		}
		if c.next != nil {
			c.promoteLocked(time.Now())
			return
		}
		c.log.Debug("connection lost", "endpoint", l.endpoint, "error", l.err)
		c.redialLocked(l.endpoint, l.err, false)
	}
}

// redialLocked decides what to do after a connection or an attempt has ended: when and
// where to dial next, or to give up. atOnce means that some endpoints were not tried in
// this round.
func (c *Client) redialLocked(endpoint string, err error, atOnce bool) {
	wait := time.Duration(-1)
	if closed, ok := errors.AsType[*closedError](err); ok {
		switch code := closed.Err.Code; {
		case (!code.Reconnect() || code < 200) && c.current == nil:
			c.failLocked(closed.Err)
			return
		case !code.Reconnect(), code < 200:
			c.routes.avoid(endpoint) // only this edge refuses: the current one accepts the client
		case code >= 4100 && code < 4200:
			c.routes.avoid(endpoint)
		}
		c.routes.prefer(closed.hint.GetEndpoints()...)
		switch {
		case closed.hint.GetWaitMaxMs() > 0:
			wait = c.hinted(closed.hint)
		case closed.Err.RetryAfter > 0:
			wait = c.jittered(time.Duration(closed.Err.RetryAfter) * time.Millisecond)
		}
	}
	if errors.Is(err, errSilent) {
		c.routes.avoid(endpoint)
	}
	switch {
	case wait >= 0:
	case atOnce:
		wait = 0
	default:
		wait = c.retry.next(c.cfg.Rand)
	}
	if !c.dialing {
		c.dialAt = time.Now().Add(wait)
	}
	if c.current == nil {
		c.setStateLocked(State{Phase: Waiting, Endpoint: endpoint, Retry: wait, Err: err})
	}
}

// retryWait returns the wait after a temporary refusal: the one that the server specified, or
// else one that doubles with each try.
func (c *Client) retryWait(e *protocol.Error, tries int) time.Duration {
	wait := time.Duration(e.RetryAfter) * time.Millisecond
	if wait <= 0 {
		wait = min(minRetryAfter<<min(tries, 8), maxRetryWait)
	}
	if e.Code == protocol.SlowMode { // users do not come back together, and a long jitter would use up the timeout
		return min(c.jittered(wait), wait+maxSlowModeJitter)
	}
	return c.jittered(wait)
}

// jittered lengthens a wait by a random part, at most half of it.
func (c *Client) jittered(d time.Duration) time.Duration {
	d = max(d, minRetryAfter)
	return d + time.Duration(c.cfg.Rand()*float64(d)/2)
}
