package simulate

import (
	"math/rand/v2"
	"time"

	"github.com/barrage-im/barrage/edge-node/heartbeat"
	"github.com/barrage-im/barrage/protocol/cluster/idle"
)

// origin is when all simulations start.
var origin = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

// learnt simulates one client under Barrage's adaptive heartbeat: the server sends a heartbeat after a silence
// whose length it learns. It implements rule. Points in time are given as durations since origin.
type learnt struct {
	net      *network
	rules    heartbeat.Rules
	mode     heartbeat.Mode
	rand     *rand.Rand
	classes  *heartbeat.Classes // what the edge has learnt about each class of networks; clients may share it
	class    idle.Class
	user     uint64                  // stands for the hash of the user's name
	alarm    func(now time.Duration) // called when this client's observation makes its class discard its estimate; may be nil
	joinsAt  time.Duration
	leavesAt time.Duration // 0: never

	joined  bool
	tracker heartbeat.Tracker
	saved   heartbeat.Saved // what the client stores
	// The heartbeat interval, and the silence after which the client pings. Each heartbeat or connect updates them.
	interval, watchdog time.Duration

	longestProven  time.Duration // the longest silence that was ever proven
	minProvenRatio float64       // the lowest ratio of the proven silence to longestProven
}

// never is a time beyond the end of every simulation.
const never = 1000 * 24 * time.Hour

// connect starts a connection. failure describes how the previous one ended, and is zero for the first connection.
func (l *learnt) connect(now time.Duration, failure heartbeat.Failure) {
	at := origin.Add(now)
	// A prober searches for the timeout on behalf of its class. A client that has found a limit of its own cannot be one.
	classEstimate, prober := l.classes.Join(l.class, l.rules.CanProbe(l.mode) && !l.saved.Apart(), at, l.rand.Float64())
	l.tracker = heartbeat.Begin(l.rules, classEstimate, l.saved, prober, at)
	l.tracker.SetMode(l.mode)

	if failure != (heartbeat.Failure{}) {
		_, observation := l.tracker.Failed(l.rules, failure, at)
		l.observe(observation, at)
	}
	l.plan(at, classEstimate)
}

func (l *learnt) estimate(at time.Time) heartbeat.Estimate {
	return l.classes.Estimate(l.class, l.tracker.Candidate(l.rules), at)
}

func (l *learnt) observe(observation heartbeat.Observation, at time.Time) {
	if l.classes.Observe(l.class, l.user, observation, at) && l.alarm != nil {
		l.alarm(at.Sub(origin))
	}
}

// plan sets the client's next interval and watchdog.
func (l *learnt) plan(at time.Time, classEstimate heartbeat.Estimate) {
	l.interval = l.tracker.Plan(l.rules, classEstimate, at, l.rand.Float64())
	l.watchdog = l.tracker.Watchdog()
	l.saved = l.tracker.Saved(l.rules, at)

	// Track the worst setback for the report: the smallest share of its best proven silence that the client has kept.
	l.longestProven = max(l.longestProven, l.saved.Proven)
	if provenRatio := float64(l.saved.Proven) / float64(l.longestProven); l.minProvenRatio == 0 || provenRatio < l.minProvenRatio {
		l.minProvenRatio = provenRatio
	}
}

// idle simulates the silence that starts now. Before the client joins and after it leaves, the result has no
// heartbeats, and only lets time pass.
func (l *learnt) idle(now time.Duration) silence {
	switch {
	case !l.joined && now < l.joinsAt:
		return silence{total: l.joinsAt - now}
	case !l.joined:
		l.joined = true
		l.connect(now, heartbeat.Failure{})
	case l.leavesAt > 0 && now >= l.leavesAt:
		l.classes.Leave(l.class, origin.Add(now))
		l.joined = false
		l.joinsAt = never
		return silence{total: never}
	}
	return l.net.serverBeats(now, l.interval, l.tracker.Repeat(), l.watchdog)
}

// finishSilence tells the tracker and the class how a silence ended, and reconnects if the connection was lost.
func (l *learnt) finishSilence(now time.Duration, s silence) {
	if !l.joined {
		return
	}

	at := origin.Add(now)
	switch s.ending {
	case answered:
		// As on an edge, the next interval is planned before the ack, because the heartbeat carries it to the client.
		l.tracker.Sent(s.length)
		l.plan(at, l.estimate(at))
		l.observe(l.tracker.Acked(l.rules, 0, at), at)
	case missed, revived:
		// No heartbeat arrived, but the client's ping was answered, so the connection stays.
		_, observation := l.tracker.Failed(l.rules, heartbeat.Failure{Silence: s.length, Ping: heartbeat.Acked}, at)
		l.observe(observation, at)
		l.plan(at, l.estimate(at))
	case idleDisconnect:
		// A proxy closed the connection before the client had to ping.
		l.classes.Leave(l.class, at)
		l.connect(now, heartbeat.Failure{Silence: s.length, Reconnect: reconnectDelay})
	case refused, expired, broken:
		// The client's ping got a reset or no response.
		l.classes.Leave(l.class, at)
		failure := heartbeat.Failure{Silence: l.interval, Ping: heartbeat.Silent, Reconnect: reconnectDelay}
		if s.ending == refused {
			failure.Ping = heartbeat.Reset
		}
		l.connect(now, failure)
	}
}

// sideFlow is the side flow of a client: a separate connection on which longer silences
// are tested.
type sideFlow struct {
	*learnt

	testedSilence time.Duration // the silence being tested; 0: none
}

// probePause is how long a client waits before it asks again whether there is a silence to
// test.
const probePause = 10 * time.Minute

func (p *sideFlow) idle(now time.Duration) silence {
	var ok bool
	p.testedSilence, ok = p.tracker.Probe(p.rules, origin.Add(now))
	if !ok {
		p.testedSilence = 0
		return silence{total: probePause}
	}
	return p.net.serverBeats(now, p.testedSilence, p.tracker.Repeat(), p.testedSilence+pingTimeout)
}

func (p *sideFlow) finishSilence(now time.Duration, s silence) {
	if p.testedSilence > 0 {
		at := origin.Add(now)
		p.observe(p.tracker.Probed(p.rules, s.length, s.ending == answered, at), at)
	}
}
