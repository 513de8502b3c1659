package client

import (
	"context"
	"time"

	"github.com/barrage-im/barrage/protocol/transport"
	"github.com/barrage-im/barrage/protocol/wire"
)

// How long a probe waits for its heartbeat after the silence being tested: a quarter of the silence, within
// these bounds.
const (
	minProbeSlack = time.Second
	maxProbeSlack = 10 * time.Second
	// minProbePercent is the percentage of the silence that must have passed. It is below 100
	// because the edge starts to count a moment before the client.
	minProbePercent = 95
)

// startProbeLocked tests whether connections survive a silence on this network. It uses a
// separate connection, so that the one that carries messages is not at risk.
func (c *Client) startProbeLocked(l *connection, silence time.Duration) {
	if silence <= 0 || c.probing || l != c.current || c.cfg.SingleConnection {
		return
	}
	c.probing = true
	minDisconnectSilence := l.heartbeat.minDisconnectSilence
	c.wg.Go(func() {
		lasted, outlived, known := c.probe(l.endpoint, silence)
		if minDisconnectSilence > 0 && lasted < silence {
			silence, known = lasted, known && lasted >= minDisconnectSilence
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		c.probing = false
		if known && c.current == l && c.err == nil { // otherwise the server will retry
			c.sendLocked(l, &wire.ClientFrame{Command: &wire.ClientFrame_HeartbeatTrial{HeartbeatTrial: &wire.HeartbeatTrial{
				SilenceMs: toMS(silence), Outlived: outlived,
			}}}, response{})
		}
	})
}

// probe connects, sends nothing, and waits for the heartbeat at the end of the
// silence. lasted is how long the connection was silent. known is false if the test could not be completed.
func (c *Client) probe(endpoint string, silence time.Duration) (lasted time.Duration, outlived, known bool) {
	l, err := c.connect(c.ctx, endpoint, "", silence, func() {})
	if err != nil {
		c.log.Debug("heartbeat probe failed", "endpoint", endpoint, "error", err)
		return 0, false, false
	}
	defer l.conn.Close()
	if p, ok := l.conn.(transport.Path); ok {
		p.LetIdle()
	}
	began := time.Now()
	ctx, cancel := context.WithTimeout(c.ctx, silence+min(max(silence/4, minProbeSlack), maxProbeSlack))
	defer cancel()
	defer context.AfterFunc(ctx, func() { l.conn.Close() })()
	for {
		raw, err := l.conn.ReadFrame()
		if err != nil {
			return time.Since(began), false, c.ctx.Err() == nil
		}
		f, err := l.codec.decode(raw)
		switch {
		case err != nil, f.GetClose() != nil, f.GetReconnect() != nil:
			return 0, false, false
		case f.GetHeartbeat() != nil:
			// An edge that does not support probes sends heartbeats at its fixed
			// interval, which proves nothing.
			whole := time.Since(began) >= silence*minProbePercent/100
			return silence, whole, whole
		}
	}
}
