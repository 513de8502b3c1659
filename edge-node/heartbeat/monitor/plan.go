package monitor

import (
	"time"
	"unique"

	"github.com/barrage-im/barrage/edge-node/heartbeat"
	"github.com/barrage-im/barrage/protocol/cluster/idle"
	"github.com/barrage-im/barrage/protocol/ops/steady"
	"github.com/barrage-im/barrage/protocol/transport"
	"github.com/barrage-im/barrage/protocol/wire"
)

// Adapts reports whether a client that connects with this command gets more than the fixed
// interval.
func (m *Monitor) Adapts(connect *wire.Connect) bool {
	return connect.GetHeartbeat() != nil && !m.fixed
}

// A Client says who has connected.
type Client struct {
	User    string
	Source  string // whose measurements these are, so that one user has little influence
	Resumes string // the id of the session that it continues; "": none
}

// Begin starts the heartbeat that the client has requested, if Monitor.Adapts. connections is the
// number of connections to this edge.
func (c *Conn) Begin(connect *wire.Connect, who Client, connections int, now time.Time) {
	hello := connect.GetHeartbeat()
	if path, ok := c.owner.Transport().(transport.Path); ok {
		path.LetIdle()
	}

	if silence := fromMS(hello.GetTrialMs()); silence > 0 {
		c.mon.disconnects.take(c.mon.probeKey(who.User)) // forget the last probe
		c.probe = min(silence, heartbeat.MaxCap)
		c.owner.Schedule(now.Add(c.probe))
		return
	}

	a := &adaptive{foreground: !hello.GetBackground(), probes: hello.GetTrials(), source: c.mon.hash(who.Source), address: c.remote()}
	c.adaptive = a
	access := accessOf(connect.GetNetwork())
	f, failed := c.mon.lastFailure(hello, who, c.classOf(access), now)
	known := hello.GetMemory()
	estimate := c.enterNetwork(access, heartbeat.Saved{
		Proven: fromMS(known.GetProvenMs()), Dead: fromMS(known.GetDeadMs()), State: known.GetState(),
	}, now)
	if failed {
		c.recordFailure(f, now)
	}

	c.resignIfUnable()
	c.plan(estimate, now)
	a.nextSilenceLimit = c.mon.phase(a.tracker.Interval(), connections, now)
	c.owner.Schedule(now.Add(a.nextSilenceLimit))
}

// enterNetwork starts to measure the network that the client is in.
func (c *Conn) enterNetwork(access idle.Access, saved heartbeat.Saved, now time.Time) heartbeat.Estimate {
	info := c.owner.Transport().Info()
	a := c.adaptive
	kind := idle.TransportNamed(info.Kind().Class)
	a.rules = &c.mon.rules[kind]
	// A WebTransport client that sends an Origin is a browser, and is assumed to send keep-alives of its own.
	if info.KeepsAlive || kind == idle.WebTransport && info.Origin != "" {
		a.rules = &c.mon.keptAlive[kind]
	}

	a.class = c.classOf(access)
	a.class.Network = unique.Make(a.class.Network).Value() // all sessions share one string, which stays in the CPU cache
	a.intervalMetric = c.mon.met.intervals.WithLabelValues(c.mon.networks.label(a.class)...)

	a.mode = c.mode()
	estimate, prober := c.mon.classes.Join(a.class, a.rules.CanProbe(a.mode) && !saved.Apart(), now, c.mon.random())
	if prober {
		a.prober = &proberState{elected: now}
	}
	a.tracker = heartbeat.Begin(*a.rules, estimate, saved, prober, now)
	a.tracker.SetMode(a.mode)
	return estimate
}

func (c *Conn) classOf(access idle.Access) idle.Class {
	return c.mon.networks.class(idle.TransportNamed(c.owner.Transport().Info().Kind().Class), c.adaptive.address.ip, access)
}

// estimate returns the class's estimate. Call plan if it asks the connection to probe.
func (c *Conn) estimate(now time.Time) heartbeat.Estimate {
	a := c.adaptive
	e := c.mon.classes.Estimate(a.class, a.tracker.Candidate(*a.rules), now)
	if e.Probe {
		a.prober = &proberState{elected: now}
	}
	return e
}

// Close removes the connection from its class.
func (c *Conn) Close(now time.Time) {
	if c.adaptive != nil {
		c.releaseProberRole()
		c.mon.classes.Leave(c.adaptive.class, now)
		c.adaptive = nil
	}
}

// SwitchMode handles the application's change between foreground and background.
func (c *Conn) SwitchMode(m *wire.HeartbeatMode, now time.Time) {
	a := c.adaptive
	if a == nil {
		return
	}
	a.foreground = !m.GetBackground()
	if c.setMode() {
		c.plan(c.estimate(now), now)
	}
	c.Wake(now.Add(c.mon.interval))
}

// mode returns the needs of the client and its rooms.
func (c *Conn) mode() (mode heartbeat.Mode) {
	if c.adaptive.foreground {
		mode |= heartbeat.Foreground
	}
	if c.adaptive.probes {
		mode |= heartbeat.SideFlow
	}
	if c.owner.ShowsPresence() {
		mode |= heartbeat.Presence
	}
	return mode
}

// setMode passes the mode to the tracker, and reports whether it has changed.
func (c *Conn) setMode() bool {
	a, mode := c.adaptive, c.mode()
	if mode == a.mode {
		return false
	}
	a.mode = mode
	a.tracker.SetMode(mode)
	c.resignIfUnable()
	return true
}

// Wake schedules a visit that checks the connection's rooms and class again, because they may
// have changed.
func (c *Conn) Wake(at time.Time) {
	if c.adaptive != nil {
		c.adaptive.skipChecks = false
		c.owner.Schedule(at)
	}
}

// applyChanges applies changes of the client's rooms, class and address. It returns the
// class's estimate.
func (c *Conn) applyChanges(now time.Time) heartbeat.Estimate {
	a := c.adaptive
	changed := c.setMode()
	if at := c.currentAddress(); at != a.address {
		c.changeAddress(at, now)
		changed = true
	}
	a.endedSilence = 0

	estimate := c.estimate(now)
	if !changed && !estimate.Probe && estimate.Version == a.version {
		return estimate
	}

	// The client learns the new interval from the next heartbeat, because a push would
	// wake up its radio. Until then, no silence may be longer than the interval that the
	// client knows.
	clientInterval := a.tracker.Interval()
	c.plan(estimate, now)
	if a.nextSilenceLimit == 0 && a.tracker.Interval() > clientInterval {
		a.nextSilenceLimit = clientInterval
	}
	return estimate
}

// changeAddress handles a client whose packets now come from another address.
func (c *Conn) changeAddress(at address, now time.Time) {
	a := c.adaptive
	sameIP := at.ip == a.address.ip
	a.address = at

	switch {
	case !sameIP: // the client may be in another network, so its measurements start again
		c.releaseProberRole()
		c.mon.classes.Leave(a.class, now)
		c.enterNetwork(a.class.Access, heartbeat.Saved{}, now)
	case a.endedSilence > 0: // a new port after a silence means that the NAT had dropped the connection's state
		o := a.tracker.Rebound(*a.rules, a.endedSilence, now)
		c.mon.met.losses.WithLabelValues("rebound").Inc()
		c.mon.observe(a, o, now)
	}
}

// currentAddress returns the client's address. It can change only over UDP.
func (c *Conn) currentAddress() address {
	if !c.udp {
		return c.adaptive.address
	}
	return c.remote()
}

func (c *Conn) remote() address {
	conn := c.owner.Transport()
	if path, ok := conn.(transport.Path); ok {
		return addressOf(path.Remote())
	}
	return addressOf(conn.Info().Remote)
}

// SilenceEnded records a silence that ended with a frame from the client. If the network
// had dropped the connection's state during the silence, the client has a new port. QUIC
// reports the new port a moment later, so the session is visited a second later.
func (c *Conn) SilenceEnded(now int64) {
	if c.adaptive == nil {
		return
	}
	silence := time.Duration(now - max(c.previousHeard, c.Sent.Load()))
	if c.beatSentAt != 0 {
		silence = c.adaptive.silence // the heartbeat and frames after it may have been lost
	}
	c.adaptive.endedSilence = max(c.adaptive.endedSilence, silence)
	if silence >= c.adaptive.rules.Floor {
		c.owner.Schedule(steady.Time(now).Add(time.Second))
	}
}
