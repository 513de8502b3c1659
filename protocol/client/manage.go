package client

import (
	"errors"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/transport"
	"github.com/barrage-im/barrage/protocol/wire"
)

const (
	// moveTimeout is how long a move to another connection waits for the joins on the new one.
	moveTimeout = 5 * time.Second
	// reconnectDrainTimeout is how long it then waits for the old connection's replies. They normally take
	// milliseconds, but an edge that has lost core sends none, and nothing is published in the meantime.
	reconnectDrainTimeout = time.Second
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

// tickLocked does everything that is due.
func (c *Client) tickLocked(now time.Time) {
	c.checkConnectionsLocked(now)
	c.promoteLocked(now)
	c.expireLocked(now)
	c.resumeLocked(now)

	for _, r := range c.rooms {
		if due(r.retryAt, now) {
			r.retryAt = time.Time{}
			r.sendJoinLocked()
		}
	}

	if due(c.renewAt, now) {
		c.renewAt = time.Time{}
		conn := c.current
		c.wg.Go(func() { c.renew(conn) })
	}

	c.dialIfDueLocked(now)
}

// checkConnectionsLocked drops the connections that have been silent for too long, and pings the doubtful ones.
func (c *Client) checkConnectionsLocked(now time.Time) {
	for _, conn := range c.connectionsLocked() {
		if !due(conn.silentAt(), now) {
			continue
		}
		if c.queue.full() {
			conn.lastReceived = now // the client itself is not reading
		} else {
			c.dropLocked(conn, errSilent)
		}
	}

	for _, conn := range c.connectionsLocked() {
		if due(conn.missedAt(), now) {
			c.missedBeatLocked(conn, now)
		}
		if due(conn.checkAt, now) {
			c.checkResponsesLocked(conn, now)
		}
	}

	if due(c.stallCheckAtLocked(), now) {
		c.checkStallLocked(now)
	}
}

func (c *Client) dialIfDueLocked(now time.Time) {
	// If the current connection is responding again, no other edge is needed.
	hedgeScheduled := c.hedging && !c.dialAt.IsZero()
	if hedgeScheduled && c.current != nil && !c.current.suspect() {
		c.hedging = false
		c.dialAt = time.Time{}
	}
	if !c.replacingLocked() {
		c.search = searchBackoff{}
	}

	// Try to return to the home region.
	if due(c.homeAt, now) {
		c.homeAt = c.returnTimeLocked(now)
		if !c.replacingLocked() {
			// As a hedge, this dial is optional: the current connection stays in use if it fails.
			c.hedging = true
			const roundOver, attempts = false, 1 // only the first endpoint is tried
			c.dialLocked(c.cfg.Endpoints[0], roundOver, attempts)
		}
	}

	if c.err == nil && due(c.dialAt, now) && !c.dialing {
		endpoint, roundOver := c.routes.next()
		c.dialLocked(endpoint, roundOver, maxAttempts)
	}
}

// replacingLocked reports whether a new connection is scheduled, being dialled, or about to take over.
func (c *Client) replacingLocked() bool {
	return c.next != nil || c.dialing || !c.dialAt.IsZero()
}

// alarmLocked returns the next time at which tickLocked has something to do.
func (c *Client) alarmLocked() time.Time {
	var first time.Time
	consider := func(t time.Time) {
		if !t.IsZero() && (first.IsZero() || t.Before(first)) {
			first = t
		}
	}

	for _, conn := range c.connectionsLocked() {
		consider(conn.silentAt())
		consider(conn.missedAt())
		consider(conn.checkAt)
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

// dialLocked starts to connect, to at most limit endpoints at a time. roundOver says that all other endpoints
// have been tried already, so a failure is followed by a backoff.
func (c *Client) dialLocked(endpoint string, roundOver bool, limit int) {
	c.dialing = true
	c.dialAt = time.Time{}
	if c.current == nil {
		c.setStateLocked(State{Phase: Connecting, Endpoint: endpoint, Err: c.state.Err})
	}

	if c.tryingSince.IsZero() {
		c.tryingSince = time.Now()
	}
	resume := c.resume
	reconnects := c.reconnects
	old := c.current
	stalled := old != nil && old.stalled()

	c.wg.Go(func() {
		last, roundOver := c.connectAny(endpoint, roundOver, limit, resume)

		c.mu.Lock()
		defer c.mu.Unlock()
		c.dialing = false
		defer c.wake()

		if last.err != nil {
			if c.err == nil {
				c.log.Debug("connection attempt failed", "endpoint", last.endpoint, "error", last.err)
				c.redialLocked(last.endpoint, last.err, !roundOver)
			}
			return
		}

		conn := last.conn
		oldRecovered := stalled && c.hedging && old == c.current && !old.suspect()
		switch {
		case c.err != nil:
			conn.socket.Close()
		case reconnects != c.reconnects: // the token is from before Reconnect
			conn.socket.Close()
			c.routes.prefer(last.endpoint)
			c.dialAt = time.Now()
		case oldRecovered:
			conn.socket.Close()
			c.hedging = false
			c.tryingSince = time.Time{}
		default:
			c.adoptLocked(conn)
		}
	})
}

// adoptLocked starts to use a new connection: immediately if there is no other, or else
// when all rooms have been joined on it.
func (c *Client) adoptLocked(conn *connection) {
	c.tryingToken = false
	c.startLocked(conn)
	c.startHeartbeatLocked(conn)
	c.resume = conn.info.resume
	c.routes.prefer(append([]string{conn.endpoint}, conn.others...)...)

	if c.current == nil {
		c.takeOverLocked(conn, false)
	} else {
		c.next = conn
		c.takeOverAt = time.Now().Add(moveTimeout)
		c.hedging = false             // rooms that have moved cannot move back
		if conn.info.User != c.user { // two users must not be mixed, so the move ends at once
			c.takeOverAt = time.Now()
			c.promoteLocked(c.takeOverAt)
		}
	}

	c.rejoinAllLocked()
	for _, r := range c.rooms {
		r.sendJoinLocked()
	}
}

// takeOverLocked makes conn the current connection. moved says that it replaces another one without an interruption.
func (c *Client) takeOverLocked(conn *connection, moved bool) {
	c.current = conn
	c.unusedToken = ""
	c.hedging = false
	c.search = searchBackoff{}
	c.setUserLocked(conn)
	c.scheduleRenewLocked()

	if conn.endpoint == c.cfg.Endpoints[0] {
		c.home = conn.info.Region
	}
	c.homeAt = time.Time{}
	if conn.info.Region != c.home {
		c.homeAt = c.returnTimeLocked(time.Now())
	}

	if !c.everReady {
		c.everReady = true
		close(c.ready)
	}
	c.log.Debug("connected", "endpoint", conn.endpoint, "session", conn.info.Session, "moved", moved)
	c.setStateLocked(State{Phase: Connected, Endpoint: conn.endpoint, Moved: moved})

	// Send the calls and publishes that have no response yet.
	for cl := range c.calls {
		c.sendCallLocked(conn, cl)
	}
	c.restartQueuesLocked()
	c.sendPublishesLocked()
	c.startProbeLocked(conn, milliseconds(conn.policy.GetTrialMs()))

	if conn.moveRequest != nil {
		c.moveLocked(conn, conn.moveRequest)
	}
}

// returnTimeLocked returns when a client in another region tries to return home. The time is
// random, so that not all clients return at once.
func (c *Client) returnTimeLocked(now time.Time) time.Time {
	return now.Add(within(awayMin, awayMax, c.cfg.Rand))
}

// moveLocked handles the server's request to move from conn to another edge.
func (c *Client) moveLocked(conn *connection, hint *wire.Reconnect) {
	if conn != c.current {
		conn.moveRequest = hint
		return
	}
	c.tryingToken = false
	if c.hedging && !c.dialing {
		c.dialAt = time.Time{} // the server's endpoints are better
	}
	c.hedging = false
	if c.replacingLocked() {
		return
	}

	c.routes.avoid(conn.endpoint)
	c.routes.prefer(hint.GetEndpoints()...)
	c.dialAt = time.Now().Add(c.hintedWait(hint))
	c.log.Debug("asked to move", "reason", hint.GetReason(), "at", c.dialAt)
	c.wake()
}

// hedgeLocked dials another edge while conn does not respond. conn stays in use, because it may
// still recover.
func (c *Client) hedgeLocked(conn *connection, now time.Time) {
	if conn != c.current || c.replacingLocked() {
		return
	}

	c.routes.avoid(conn.endpoint)
	c.hedging = true
	c.dialAt = now
	c.log.Debug("no answer; trying another edge", "endpoint", conn.endpoint)
}

// hintedWait returns a random wait within the bounds of the server's hint.
func (c *Client) hintedWait(hint *wire.Reconnect) time.Duration {
	low := time.Duration(hint.GetWaitMinMs()) * time.Millisecond
	return within(low, time.Duration(hint.GetWaitMaxMs())*time.Millisecond, c.cfg.Rand)
}

// promoteLocked lets next take over when nothing is lost by it: every room has been
// joined on next, and the old connection has no publishes in flight, or does not
// respond. A move that takes too long is completed anyway. That is safe but slower,
// because publishes are sent again under their keys and rooms resume by seq.
func (c *Client) promoteLocked(now time.Time) {
	conn := c.next
	old := c.current
	if conn == nil {
		return
	}

	if old != nil && now.Before(c.takeOverAt) {
		for _, r := range c.rooms {
			if r.owner != conn && !r.state.Rejoining {
				return
			}
		}
		if old.inFlight > 0 && !old.suspect() {
			// Stop publishing, and wait at most reconnectDrainTimeout for the remaining acknowledgements.
			if soon := now.Add(reconnectDrainTimeout); soon.Before(c.takeOverAt) {
				c.takeOverAt = soon
				c.wake()
			}
			c.draining = true
			return
		}
	}

	c.next = nil
	c.current = nil // so that dropping the old connection does not count as a loss and cause another dial
	c.draining = false
	if old != nil {
		c.wasStableLocked(old) // called only to reset the counts of failures
		c.unsendLocked(old)
		for _, r := range c.rooms {
			r.detachLocked(old)
		}
		c.dropLocked(old, errMoved)
	}
	c.takeOverLocked(conn, true)
}

// wasStableLocked reports whether conn, which has ended, was stable. If so, it resets the
// counts of earlier failures.
func (c *Client) wasStableLocked(conn *connection) bool {
	stable := time.Since(conn.since) >= stableAfter
	if stable {
		c.retry = backoff{}
		c.shortConnections = 0
		c.routes.unstable = nil
	}
	return stable
}

// lostLocked updates the client after conn has ended.
func (c *Client) lostLocked(conn *connection) {
	if c.err != nil {
		return
	}

	switch conn {
	case c.next:
		c.next = nil
		c.draining = false
		for _, r := range c.rooms {
			// The client ignored what the current connection sent for rooms that had
			// moved to the next one. These rooms resume on the connection that is dialled
			// now.
			r.detachLocked(conn)
		}
		c.redialLocked(conn.endpoint, conn.err, false)
		if c.err == nil {
			c.sendPublishesLocked()
		}
	case c.current:
		c.current = nil
		c.unusedToken = ""
		c.tryingToken = false
		c.renewAt = time.Time{}
		c.homeAt = time.Time{}
		c.unsendLocked(conn)
		for _, r := range c.rooms {
			r.detachLocked(conn)
		}

		if !c.wasStableLocked(conn) {
			c.shortConnections++
			if c.shortConnections > shortLived {
				c.routes.markUnstable(conn.endpoint)
			}
		}

		if c.next != nil {
			c.promoteLocked(time.Now())
			return
		}
		c.log.Debug("connection lost", "endpoint", conn.endpoint, "error", conn.err)
		c.redialLocked(conn.endpoint, conn.err, false)
	}
}

// redialLocked decides what to do after a connection or an attempt has ended: when and
// where to dial next, or to give up. atOnce means that some endpoints were not tried in
// this round.
func (c *Client) redialLocked(endpoint string, err error, atOnce bool) {
	hinted := time.Duration(-1) // negative: the server has named no wait
	if closed, ok := errors.AsType[*closedError](err); ok {
		code := closed.Err.Code
		// protocol.Code documents these ranges of codes.
		permanent := !code.Reconnect() || code < 200
		tryAnotherEdge := code >= 4100 && code < 4200
		switch {
		case c.tryingToken && code >= protocol.CloseTokenExpired: // the old token still holds
			c.tryingToken = false
			c.tryingSince = time.Time{}
			c.retryRenewLocked(err)
			return
		case permanent && c.current == nil:
			c.failLocked(closed.Err)
			return
		case permanent:
			c.routes.avoid(endpoint) // only this edge refuses: the current one accepts the client
		case tryAnotherEdge:
			c.routes.avoid(endpoint)
		}

		c.routes.prefer(closed.hint.GetEndpoints()...)
		switch {
		case closed.hint.GetWaitMaxMs() > 0:
			hinted = c.hintedWait(closed.hint)
		case closed.Err.RetryAfter > 0:
			hinted = c.jittered(time.Duration(closed.Err.RetryAfter) * time.Millisecond)
		}

		// A refusal reorders the endpoints, so their position does not show when a round is over.
		if atOnce {
			atOnce = !c.retry.refusalEndsRound(len(c.routes.urls))
		}
	}
	if errors.Is(err, errSilent) {
		c.routes.avoid(endpoint)
	}

	// The server sets the pace of a move. Otherwise its hint is only a minimum, as it cannot know how often we have failed.
	wait := max(hinted, 0)
	isPacedMove := hinted >= 0 && c.current != nil
	switch {
	case isPacedMove, atOnce:
	case transport.IsRefused(err):
		wait = max(wait, c.retry.afterRefusal(c.cfg.Rand))
	default:
		wait = max(wait, c.retry.next(c.cfg.Rand))
	}

	if c.current != nil {
		wait = max(wait, time.Until(c.search.until))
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
	// In slow mode and at a rate limit, each user's wait ends at a different time, so little jitter is needed.
	// More could use up the timeout of the publish.
	if e.Code == protocol.SlowMode || e.Code == protocol.RateLimited {
		return min(c.jittered(wait), wait+maxLimitJitter)
	}
	return c.jittered(wait)
}

// jittered lengthens a wait by a random part, at most half of it.
func (c *Client) jittered(d time.Duration) time.Duration {
	d = max(d, minRetryAfter)
	return d + time.Duration(c.cfg.Rand()*float64(d)/2)
}
