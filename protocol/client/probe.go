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
func (c *Client) startProbeLocked(conn *connection, silence time.Duration) {
	if silence <= 0 || c.probing || conn != c.current || c.cfg.SingleConnection {
		return
	}

	c.probing = true
	minDisconnectSilence := conn.heartbeat.minDisconnectSilence
	c.wg.Go(func() {
		lasted, survived, conclusive := c.probe(conn.endpoint, silence)
		// If the connection broke early, report the silence that it reached. A very early break proves nothing.
		if minDisconnectSilence > 0 && lasted < silence {
			silence = lasted
			conclusive = conclusive && lasted >= minDisconnectSilence
		}

		c.mu.Lock()
		defer c.mu.Unlock()
		c.probing = false
		if conclusive && c.current == conn && c.err == nil { // otherwise the server will retry
			c.sendLocked(conn, &wire.ClientFrame{Command: &wire.ClientFrame_HeartbeatTrial{HeartbeatTrial: &wire.HeartbeatTrial{
				SilenceMs: toMS(silence), Outlived: survived,
			}}}, response{})
		}
	})
}

// probe connects, sends nothing, and waits for the heartbeat at the end of the silence. lasted is how long the
// connection was silent, and survived says that the heartbeat arrived. conclusive is false if the test could
// not be completed.
func (c *Client) probe(endpoint string, silence time.Duration) (lasted time.Duration, survived, conclusive bool) {
	conn, err := c.connect(c.ctx, endpoint, connectOptions{probeSilence: silence})
	if err != nil {
		c.log.Debug("heartbeat probe failed", "endpoint", endpoint, "error", err)
		return 0, false, false
	}
	defer conn.socket.Close()
	if p, ok := conn.socket.(transport.Path); ok {
		p.LetIdle()
	}

	began := time.Now()
	slack := min(max(silence/4, minProbeSlack), maxProbeSlack)
	ctx, cancel := context.WithTimeout(c.ctx, silence+slack)
	defer cancel()
	stop := context.AfterFunc(ctx, func() { conn.socket.Close() })
	defer stop()

	for {
		raw, err := conn.socket.ReadFrame()
		if err != nil {
			return time.Since(began), false, c.ctx.Err() == nil
		}

		f, err := conn.codec.decode(raw)
		switch {
		case err != nil, f.GetClose() != nil, f.GetReconnect() != nil:
			return 0, false, false
		case f.GetHeartbeat() != nil:
			// An edge that does not support probes sends heartbeats at its fixed
			// interval, which proves nothing.
			fullSilence := time.Since(began) >= silence*minProbePercent/100
			return silence, fullSilence, fullSilence
		}
	}
}
