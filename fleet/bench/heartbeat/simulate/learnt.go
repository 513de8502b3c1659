package simulate

import (
	"math/rand/v2"
	"time"

	"github.com/barrage-im/barrage/edge-node/heartbeat"
	"github.com/barrage-im/barrage/protocol/cluster/idle"
)

// origin is when all simulations start.
var origin = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

// learnt is Barrage's rule: the server sends a heartbeat after a silence whose length it
// learns.
type learnt struct {
	net      *network
	rules    heartbeat.Rules
	mode     heartbeat.Mode
	rand     *rand.Rand
	classes  *heartbeat.Classes
	class    idle.Class
	user     uint64
	alarm    func(now time.Duration) // called when this client raises its class's alarm
	joinsAt  time.Duration
	leavesAt time.Duration // 0: never

	joined  bool
	tracker heartbeat.Tracker
	saved   heartbeat.Saved // what the client stores
	// From the last heartbeat or connect.
	interval, watchdog time.Duration

	longestProven  time.Duration // the longest silence that was ever proven
	minProvenRatio float64       // the lowest ratio of the proven silence to longestProven
}

// never is a time beyond the end of every simulation.
const never = 1000 * 24 * time.Hour

// connect starts a connection. f is the failure of the previous one, if it failed.
func (l *learnt) connect(now time.Duration, f heartbeat.Failure) {
	at := origin.Add(now)
	classEstimate, prober := l.classes.Join(l.class, l.rules.CanProbe(l.mode) && !l.saved.Apart(), at, l.rand.Float64())
	l.tracker = heartbeat.Begin(l.rules, classEstimate, l.saved, prober, at)
	l.tracker.SetMode(l.mode)

	if f != (heartbeat.Failure{}) {
		_, observation := l.tracker.Failed(l.rules, f, at)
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

	l.longestProven = max(l.longestProven, l.saved.Proven)
	if left := float64(l.saved.Proven) / float64(l.longestProven); l.minProvenRatio == 0 || left < l.minProvenRatio {
		l.minProvenRatio = left
	}
}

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

func (l *learnt) done(now time.Duration, s silence) {
	if !l.joined {
		return
	}

	at := origin.Add(now)
	switch s.ending {
	case answered:
		l.tracker.Sent(s.length)
		l.plan(at, l.estimate(at))
		l.observe(l.tracker.Acked(l.rules, 0, at), at)
	case missed, revived:
		_, o := l.tracker.Failed(l.rules, heartbeat.Failure{Silence: s.length, Ping: heartbeat.Acked}, at)
		l.observe(o, at)
		l.plan(at, l.estimate(at))
	case idleDisconnect:
		l.classes.Leave(l.class, at)
		l.connect(now, heartbeat.Failure{Silence: s.length, Reconnect: reconnectDelay})
	case refused, expired, broken:
		l.classes.Leave(l.class, at)
		f := heartbeat.Failure{Silence: l.interval, Ping: heartbeat.Silent, Reconnect: reconnectDelay}
		if s.ending == refused {
			f.Ping = heartbeat.Reset
		}
		l.connect(now, f)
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

func (p *sideFlow) done(now time.Duration, s silence) {
	if p.testedSilence > 0 {
		at := origin.Add(now)
		p.observe(p.tracker.Probed(p.rules, s.length, s.ending == answered, at), at)
	}
}
