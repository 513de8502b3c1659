package monitor

import (
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops/steady"
	"github.com/barrage-im/barrage/protocol/wire"
)

// A probe connection tests whether the client's network keeps a connection open
// during a long silence. Its only traffic after the handshake is one heartbeat at the end
// of that silence. This way the client's main connection is not put at risk by the test.

// IsProbe reports whether c is a probe connection.
func (c *Conn) IsProbe() bool { return c.probe > 0 }

// visitProbe does the work of Visit for a probe connection.
func (c *Conn) visitProbe(now time.Time) (next time.Time) {
	timeout := c.mon.timeout
	silence := now.Sub(steady.Time(max(c.lastHeard.Load(), c.Sent.Load())))
	switch {
	case c.beatQueued: // the heartbeat has not been written yet, so keep waiting
	case c.beatSentAt != 0 && now.Sub(steady.Time(c.beatSentAt)) >= timeout:
		c.owner.End(protocol.Errorf(protocol.CloseHeartbeat, "the probe has ended"))
	case c.beatSentAt == 0 && silence < c.probe:
		return now.Add(c.probe - silence)
	case c.beatSentAt == 0:
		c.sendHeartbeat(&wire.Heartbeat{IntervalMs: ms(c.probe), Seq: 1})
	}
	return now.Add(timeout)
}

// Probed handles the result of a probe, which the client reports on its main connection.
func (c *Conn) Probed(t *wire.HeartbeatTrial, user string, now time.Time) {
	if a := c.adaptive; a != nil {
		silence := fromMS(t.GetSilenceMs())
		if !t.GetOutlived() {
			silence = c.mon.probeDisconnect(user, silence)
		}
		c.mon.observe(a, a.tracker.Probed(*a.rules, silence, t.GetOutlived(), now), now)
		c.plan(c.estimate(now), now)
		c.Wake(now.Add(c.mon.interval))
	}
}

// nextProbeMS returns the silence that the client should test next, in milliseconds; 0: none.
func (c *Conn) nextProbeMS(now time.Time) uint32 {
	silence, ok := c.adaptive.tracker.Probe(*c.adaptive.rules, now)
	if !ok {
		return 0
	}
	return ms(silence)
}
