package client

import (
	"context"
	"time"

	"github.com/barrage-im/barrage/protocol/transport"
	"github.com/barrage-im/barrage/protocol/wire"
)

// How long to wait for the heartbeat of a trial after the silence that is tested: a
// quarter of the silence, within these bounds.
const (
	minTrialSlack = time.Second
	maxTrialSlack = 10 * time.Second
	// trialLeast is the percentage of the silence that must have passed. It is below 100
	// because the edge starts to count a moment before the client.
	trialLeast = 95
)

// startTrialLocked tests whether connections survive a silence in this network. It uses a
// separate connection, so that the one that carries messages is not at risk.
func (c *Client) startTrialLocked(l *connection, silence time.Duration) {
	if silence <= 0 || c.trying || l != c.current || c.cfg.SingleConnection {
		return
	}
	c.trying = true
	c.wg.Go(func() {
		outlived, known := c.testSilence(l.endpoint, silence)
		c.mu.Lock()
		defer c.mu.Unlock()
		c.trying = false
		if known && c.current == l && c.err == nil { // otherwise the server will ask again
			c.sendLocked(l, &wire.ClientFrame{Command: &wire.ClientFrame_HeartbeatTrial{HeartbeatTrial: &wire.HeartbeatTrial{
				SilenceMs: toMS(silence), Outlived: outlived,
			}}}, answer{})
		}
	})
}

// testSilence connects, sends nothing, and waits for the heartbeat at the end of the
// silence. known is false if the test could not be completed.
func (c *Client) testSilence(endpoint string, silence time.Duration) (outlived, known bool) {
	l, err := c.connect(c.ctx, endpoint, "", silence, func() {})
	if err != nil {
		c.log.Debug("could not test a silence", "endpoint", endpoint, "error", err)
		return false, false
	}
	defer l.conn.Close()
	if p, ok := l.conn.(transport.Path); ok {
		p.LetIdle()
	}
	began := time.Now()
	ctx, cancel := context.WithTimeout(c.ctx, silence+min(max(silence/4, minTrialSlack), maxTrialSlack))
	defer cancel()
	defer context.AfterFunc(ctx, func() { l.conn.Close() })()
	for {
		raw, err := l.conn.ReadFrame()
		if err != nil {
			return false, c.ctx.Err() == nil
		}
		f, err := l.codec.decode(raw)
		switch {
		case err != nil, f.GetClose() != nil, f.GetReconnect() != nil:
			return false, false
		case f.GetHeartbeat() != nil:
			// An edge that does not support trials sends heartbeats at its fixed
			// interval, which proves nothing.
			whole := time.Since(began) >= silence*trialLeast/100
			return whole, whole
		}
	}
}
