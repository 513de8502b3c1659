package monitor

import (
	"time"

	"github.com/barrage-im/barrage/edge-node/heartbeat"
)

// A place is the state of the connection that a class has chosen as its prober.
type place struct {
	elected time.Time
	pause   time.Duration // the longest silence since the client's frame at heardAt
	heardAt int64         // steady.Nano
}

// vacate lets the class choose another prober at once, unless this one has finished its search.
func (c *Conn) vacate() {
	a := c.adaptive
	if a.place != nil && !a.tracker.Reported() {
		c.mon.classes.Resign(a.class, a.place.elected)
	}
	a.place = nil
}

// resignIfUnable gives up the place of a prober that is visible, or whose room shows who is present.
func (c *Conn) resignIfUnable() {
	if a := c.adaptive; !a.rules.CanProbe(a.mode) {
		a.tracker.Resign()
		c.vacate()
	}
}

// watchPause records the current silence of a prober. In an active room, messages interrupt every
// probe, so the pauses between them are all that can be proven. It reports whether to look again soon.
func (c *Conn) watchPause(silence time.Duration, e heartbeat.Estimate) bool {
	p := c.adaptive.place
	if p == nil || e.Interval >= heartbeat.MaxPause || c.adaptive.tracker.Reported() {
		return false
	}
	if heard := c.seen.Load(); heard != p.heardAt {
		p.pause, p.heardAt = 0, heard
	}
	p.pause = max(p.pause, silence)
	return true
}

// provePause handles the ack of a heartbeat that has followed a message. The path was open after
// the pause, unless another frame of the client has opened it again.
func (c *Conn) provePause(now time.Time) {
	a := c.adaptive
	if p := a.place; p != nil && !a.measures && p.heardAt == c.before && p.pause > a.rules.Floor {
		c.mon.observe(a, heartbeat.Observation{Pause: p.pause}, now)
	}
}
