package client

import (
	"errors"
	"slices"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/wire"
)

// renewRetry is the backoff before a failed token refresh is retried.
const renewRetry = 5 * time.Second

// Reconnect drops the connection, as a broken network would, and opens a new one with a new
// token. Call it when the token has other rights or another user. Publishes and calls that
// are made after it are sent as the user of the new token. If Reconnect is called again before
// that user has connected, they fail with ErrUserChanged, because their user is not known.
func (c *Client) Reconnect() {
	c.mu.Lock()
	defer c.mu.Unlock()

	hasConnected := c.everReady && c.reconnects == c.reconnectsAtTakeOver
	if !hasConnected {
		c.failCommandsLocked(func(reconnects uint64) bool { return reconnects == c.reconnects })
	}

	c.reconnects++
	c.unusedToken = ""
	if c.current == nil && !c.dialAt.IsZero() { // skip the backoff, because the new token may be accepted
		c.dialAt = time.Now()
		c.wake()
	}

	if c.next != nil { // it has the old token too
		c.dropLocked(c.next, errDropped)
	}
	if c.current != nil {
		c.dropLocked(c.current, errDropped)
	}
}

// setUserLocked is called before anything is sent on a new current connection. If its user is
// another one, everything that was meant to be done by the previous user fails.
func (c *Client) setUserLocked(conn *connection) {
	if c.everReady && conn.info.User != c.user {
		// What began after a later Reconnect is meant for the new token.
		c.failCommandsLocked(func(reconnects uint64) bool { return reconnects <= c.reconnectsAtTakeOver })
	}

	c.user = conn.info.User
	c.reconnectsAtTakeOver = c.reconnects
}

// failCommandsLocked fails calls and publishes with ErrUserChanged. matches gets the value that c.reconnects had at their start.
func (c *Client) failCommandsLocked(matches func(reconnects uint64) bool) {
	for cl := range c.calls {
		if matches(cl.reconnects) && !cl.anyUser() {
			cl.finish(nil, ErrUserChanged)
			delete(c.calls, cl)
		}
	}
	for _, rq := range c.roomQueues {
		for _, p := range rq.queue[rq.head:] {
			if matches(p.reconnects) {
				c.finishLocked(p, Ack{}, p.giveUp(ErrUserChanged))
			}
		}
	}
}

// anyUser reports whether the call has the same meaning for every user.
func (cl *call) anyUser() bool { return cl.frame.GetPing() != nil }

// scheduleRenewLocked schedules the refresh of the current token after 65 to 80 % of its life. The time is random,
// so that a crowd does not ask for tokens all at once.
func (c *Client) scheduleRenewLocked() {
	c.renewAt = time.Time{}
	if conn := c.current; conn != nil && !conn.info.Expires.IsZero() {
		now := time.Now()
		percent := conn.info.Expires.Sub(now) / 100
		c.renewAt = now.Add(max(within(65*percent, 80*percent, c.cfg.Rand), time.Second))
	}
	c.wake()
}

// sendRefresh sends a token on conn only: a later connection has a newer one.
func (c *Client) sendRefresh(conn *connection, token string) *call {
	cl := &call{single: true, done: make(chan struct{})}
	c.mu.Lock()
	defer c.mu.Unlock()
	if conn.err != nil {
		cl.finish(nil, conn.err)
		return cl
	}
	c.sendLocked(conn, &wire.ClientFrame{Command: &wire.ClientFrame_Refresh{Refresh: &wire.Refresh{Token: token}}}, response{call: cl})
	return cl
}

// renew refreshes conn's token. If that fails until the token expires, the server ends the
// connection, and the next one begins with a new token.
func (c *Client) renew(conn *connection) {
	token, err := c.token(c.ctx)
	var f *wire.ServerFrame
	if err == nil {
		f, err = c.awaitReply(c.ctx, c.sendRefresh(conn, token))
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if c.current != conn || c.err != nil {
		return
	}

	// Another user needs a new connection. This one stays in use until then.
	if conn.mayBeOtherUser(err) {
		c.unusedToken = token
		c.hedging = false
		if !c.replacingLocked() {
			c.tryingToken = true
			c.routes.prefer(conn.endpoint)
			c.dialAt = time.Now()
			c.wake()
		}
		return
	}

	if err != nil {
		c.retryRenewLocked(err)
		return
	}

	conn.info.Expires = time.Time{}
	if ms := f.GetRefreshed().GetExpiresMs(); ms != 0 {
		conn.info.Expires = time.UnixMilli(ms).Add(conn.skew)
	}
	c.scheduleRenewLocked()
	c.rejoinAllLocked()
}

func (c *Client) retryRenewLocked(err error) {
	c.log.Warn("token refresh failed; retrying", "error", err)
	c.renewAt = time.Now().Add(renewRetry)
	c.wake()
}

// mayBeOtherUser reports whether a refresh may have failed only because the token has another user. An older edge does not
// say, so only a new connection can tell. Caller holds Client.mu.
func (conn *connection) mayBeOtherUser(err error) bool {
	refusal, ok := errors.AsType[*protocol.Error](err)
	if !ok || refusal.Code != protocol.TokenInvalid {
		return false
	}
	return refusal.OtherUser || !slices.Contains(conn.features, protocol.FeatureOtherUser)
}
