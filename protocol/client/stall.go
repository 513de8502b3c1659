package client

import "time"

// A client that only reads expects no replies, so it would notice a dead edge only at the next heartbeat.
// But if a busy room suddenly goes silent, that is a hint. The client then sends a ping, and tries
// another edge if there is no response.

const (
	// A client is busy after three batches within busyWindow. Batches less than busyStep apart count as one.
	busyWindow = 5 * time.Second
	busyStep   = 500 * time.Millisecond
	// A busy client pings after a random silence in this range, so that a room's viewers do not ping at once.
	minStall = 1500 * time.Millisecond
	maxStall = 2500 * time.Millisecond
	// A token bucket limits these pings to about the rate of heartbeats.
	stallPingBurst    = 5
	stallPingInterval = 30 * time.Second
	// After batches without a pause of minStall for this long, the bucket has at least one token.
	steadyFlow = 10 * time.Second
	// The wait for a response doubles each time it runs out, up to maxStallTimeout, so that clients do not keep
	// moving between slow edges. It is reset when it has not run out for stallTimeoutReset.
	maxStallTimeout   = 32 * time.Second
	stallTimeoutReset = 2 * time.Minute
)

// A stallDetector decides when a client that only reads should check its edge
// (docs/reference/protocol.md, section 8.4). Its limits apply across connections.
type stallDetector struct {
	batches    [2]time.Time  // arrival times of the last two batches that were at least busyStep apart, oldest first
	flowSince  time.Time     // the first batch after the last pause
	silence    time.Duration // how long the server may be silent before the client pings; 0: the client is not busy
	refilledAt time.Time     // when the token bucket is full again
	timeout    time.Duration // how long to wait for the response to a ping
	timedOutAt time.Time     // when a ping last timed out
}

// batch records a batch of messages, and reports whether the next ping may be due earlier than before.
func (d *stallDetector) batch(now time.Time, random func() float64) (changed bool) {
	if now.Sub(d.batches[1]) < busyStep {
		return false
	}

	// A steady flow of batches earns a token if the bucket is empty.
	if now.Sub(d.batches[1]) >= minStall {
		d.flowSince = now
	}
	if now.Sub(d.flowSince) >= steadyFlow && d.allowedAt().After(now) {
		d.refilledAt = d.refilledAt.Add(now.Sub(d.allowedAt()))
		changed = true
	}

	becameBusy := d.silence == 0 && now.Sub(d.batches[0]) <= busyWindow
	d.batches = [2]time.Time{d.batches[1], now}
	if becameBusy {
		d.silence = within(minStall, maxStall, random)
	}
	return changed || becameBusy
}

// pingAt returns when to ping, or zero if the client is not busy.
func (d *stallDetector) pingAt(lastReceived time.Time) time.Time {
	if d.silence == 0 {
		return time.Time{}
	}
	return latest(lastReceived.Add(d.silence), d.allowedAt())
}

// allowedAt returns the earliest time at which the bucket has a token. The bucket is stored only as the time at which
// it is full. It gains a token every stallPingInterval, so it has its first one stallPingBurst-1 intervals earlier.
func (d *stallDetector) allowedAt() time.Time {
	return d.refilledAt.Add(-(stallPingBurst - 1) * stallPingInterval)
}

// pinged records a ping, and returns the deadline of its response.
func (d *stallDetector) pinged(now time.Time) time.Time {
	d.silence = 0
	d.refilledAt = latest(d.refilledAt, now).Add(stallPingInterval)
	if now.Sub(d.timedOutAt) > stallTimeoutReset {
		d.timeout = hedgeAfter
	}
	return now.Add(d.timeout)
}

func (d *stallDetector) timedOut(now time.Time) {
	d.timeout = min(2*d.timeout, maxStallTimeout)
	d.timedOutAt = now
}

func latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// stalled reports whether nothing has arrived since the stall detector's ping.
func (conn *connection) stalled() bool { return conn.stalledAt.After(conn.lastReceived) }

// suspect reports whether a ping of any kind has no response yet.
func (conn *connection) suspect() bool { return conn.unresponsive() || conn.stalled() }

// stallCheckAtLocked returns when checkStallLocked is due, or zero if it is not.
func (c *Client) stallCheckAtLocked() time.Time {
	switch conn := c.current; {
	case conn == nil || c.next != nil:
		return time.Time{}
	case conn.stalled():
		return conn.hedgeAt
	default:
		return c.stall.pingAt(conn.lastReceived)
	}
}

// checkStallLocked pings a busy connection that has gone silent, and tries another edge if that times out.
func (c *Client) checkStallLocked(now time.Time) {
	switch conn := c.current; {
	case c.queue.full():
		conn.lastReceived = now // the client itself is not reading
	// The ping has timed out.
	case conn.stalled():
		conn.hedgeAt = time.Time{}
		c.stall.timedOut(now)
		c.hedgeLocked(conn, now)
	case c.background || len(c.rooms) == 0 || conn.unresponsive():
		// Do not ping until the client becomes busy again.
		c.stall.silence = 0
	default:
		conn.stalledAt = now
		conn.hedgeAt = c.stall.pinged(now)
		c.sendLocked(conn, pingFrame(), response{})
		delete(conn.responses, conn.lastID) // a late response is no reason to drop the connection
	}
}
