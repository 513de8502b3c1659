package monitor

import (
	"time"

	"github.com/barrage-im/barrage/edge-node/heartbeat"
)

// Each class of connections (the clients in one network) elects a prober, which tests ever longer silences
// on behalf of the class.

// A proberState is the state of a connection while it is the prober.
type proberState struct {
	elected time.Time
	pause   time.Duration // the longest silence since the client's frame at heardAt
	heardAt int64         // steady.Nano
}

// releaseProberRole lets the class choose another prober at once, unless this one has finished its search.
func (c *Conn) releaseProberRole() {
	a := c.adaptive
	if a.prober != nil && !a.tracker.Reported() {
		c.mon.classes.Resign(a.class, a.prober.elected)
	}
	a.prober = nil
}

// resignIfUnable ends the prober's role if it now needs frequent heartbeats: its application is in the
// foreground, or one of its rooms shows who is present.
func (c *Conn) resignIfUnable() {
	if a := c.adaptive; !a.rules.CanProbe(a.mode) {
		a.tracker.Resign()
		c.releaseProberRole()
	}
}

// watchPause records the current silence of a prober. In an active room, messages interrupt every
// probe, so the pauses between them are all that can be proven. It reports whether to look again soon.
func (c *Conn) watchPause(silence time.Duration, e heartbeat.Estimate) bool {
	p := c.adaptive.prober
	if p == nil || e.Interval >= heartbeat.MaxPause || c.adaptive.tracker.Reported() {
		return false
	}
	if heard := c.lastHeard.Load(); heard != p.heardAt {
		p.pause, p.heardAt = 0, heard
	}
	p.pause = max(p.pause, silence)
	return true
}

// provePause reports the longest pause between messages to the class, when a heartbeat is acknowledged.
// The ack proves that the connection has survived the pause, but only if the client has sent nothing
// else in between, because any frame of the client could have reopened the path through a NAT.
func (c *Conn) provePause(now time.Time) {
	a := c.adaptive
	if p := a.prober; p != nil && !a.isMeasurement && p.heardAt == c.previousHeard && p.pause > a.rules.Floor {
		c.mon.observe(a, heartbeat.Observation{Pause: p.pause}, now)
	}
}
