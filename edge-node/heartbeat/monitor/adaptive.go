package monitor

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barrage-im/barrage/edge-node/heartbeat"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/cluster/idle"
	"github.com/barrage-im/barrage/protocol/ops/steady"
	"github.com/barrage-im/barrage/protocol/wire"
)

// An idle connection needs a heartbeat before its network drops it. Each heartbeat that follows a full interval
// of silence is also a measurement: its ack proves that the network tolerates that silence. The tracker plans the
// next interval from such measurements, and from those of the connection's class (the clients in the same network).

// adaptive is the adaptive heartbeat of one connection. Two durations matter: the silence in
// both directions decides when the next heartbeat is sent, and the time without frames
// from the client decides when the client is gone, whatever was sent to it.
type adaptive struct {
	// The fields that every visit needs come first, side by side: with a
	// million sessions, most of the time is spent on loading them.
	tracker          heartbeat.Tracker
	rules            *heartbeat.Rules
	nextSilenceLimit time.Duration  // shortens the silence before the next heartbeat only: see Monitor.phase and applyChanges; 0: no limit
	resendAfter      time.Duration  // time after which an unacknowledged heartbeat is sent again
	version          uint32         // version of the class's estimate that the last plan used
	mode             heartbeat.Mode // the mode that tracker was given last
	foreground       bool           // the application is in the foreground
	isMeasurement    bool           // the silence before the last heartbeat was as long as planned, so its ack is a measurement
	skipChecks       bool           // the last heartbeat was acknowledged, and nothing has changed since

	prober *proberState // nil unless the class has chosen this connection as its prober

	class          idle.Class
	source         uint64              // hash of the user or address that the measurements come from
	intervalMetric prometheus.Observer // metric of the class's intervals

	probes bool // the client can test longer silences on separate connections

	// The last heartbeat.
	seq            uint32
	silence        time.Duration // the silence before it
	slack          time.Duration // how long after the heartbeat is due the client's watchdog sends a ping
	firstAttemptAt int64         // when it was first sent, if it was sent again; else 0

	address      address       // the client's address at the last check
	endedSilence time.Duration // the longest silence since then that ended with a frame from the client
}

// radioAwakeTime is how recent other traffic must be for a heartbeat to be sent along with it.
// The radio of a phone is still awake then, so the heartbeat does not wake it.
const radioAwakeTime = 2 * time.Second

// visitAdaptive does the work of Visit for a client that supports the adaptive heartbeat.
func (c *Conn) visitAdaptive(now time.Time) (next time.Time) {
	a := c.adaptive
	if c.beatQueued { // the heartbeat is not sent yet; the transport closes connections that accept no bytes
		return now.Add(c.mon.timeout)
	}
	if c.beatSentAt != 0 {
		next = c.awaitAck(now)
		if !next.IsZero() {
			return next
		}
	}

	// Fast path: nothing has changed since the last ack, so just wait for the planned interval.
	if a.skipChecks {
		a.skipChecks = false
		return steady.Time(c.lastHeard.Load()).Add(a.tracker.Interval())
	}

	watchdog := a.tracker.Watchdog()
	estimate := c.applyChanges(now)
	seen, sent := c.lastHeard.Load(), c.Sent.Load()
	clientSilence := now.Sub(steady.Time(seen))
	silence := now.Sub(steady.Time(max(seen, sent)))
	interval := a.tracker.Interval()
	if a.nextSilenceLimit > 0 {
		interval = min(interval, a.nextSilenceLimit)
	}

	watchesPause := c.watchPause(silence, estimate)
	radioAwake := clientSilence >= c.mon.interval && now.Sub(steady.Time(sent)) < radioAwakeTime
	if clientSilence >= interval || radioAwake {
		if silence >= watchdog {
			silence = 0 // this process has stalled, and may not have read the client's ping yet
		}
		c.sendBeat(silence, estimate, now)
		return now.Add(a.resendAfter)
	}

	untilDue := interval - clientSilence
	next = now.Add(untilDue)

	// After recent traffic, more may follow and wake the radio, so check again at the next multiple of the fixed
	// interval. That is not needed just after a measurement, when the connection will probably stay idle.
	recentTraffic := silence < c.mon.interval
	justMeasured := a.isMeasurement && clientSilence < c.mon.interval
	if recentTraffic && !justMeasured {
		untilFixedTick := c.mon.interval - clientSilence%c.mon.interval
		next = now.Add(min(untilDue, untilFixedTick))
	}

	if soon := now.Add(radioAwakeTime); watchesPause && soon.Before(next) {
		return soon
	}
	return next
}

// sendBeat sends a heartbeat after a silence, and plans the next one from the class's
// estimate.
func (c *Conn) sendBeat(silence time.Duration, e heartbeat.Estimate, now time.Time) {
	a := c.adaptive
	a.seq = max(a.seq+1, 1) // skip 0 when the counter wraps
	a.slack = a.tracker.Watchdog() - a.tracker.Interval()
	a.resendAfter = a.tracker.Repeat()
	a.silence = silence
	a.firstAttemptAt = 0

	// The client's interval may be a little shorter than the planned one, so 90 % of it is enough.
	// A silence of 0 tells the tracker that this heartbeat measures nothing.
	a.isMeasurement = silence >= a.tracker.Interval()*9/10 && a.tracker.Counts(silence, now)
	if !a.isMeasurement {
		silence = 0
	}
	a.tracker.Sent(silence)
	if a.isMeasurement {
		c.plan(e, now)
	}

	a.nextSilenceLimit = 0
	skippedFixedBeats := max(0, float64(silence/c.mon.interval)-1)
	c.mon.met.saved.Add(skippedFixedBeats)
	c.pushBeat(now)
}

func (c *Conn) pushBeat(now time.Time) {
	a := c.adaptive
	c.sendHeartbeat(&wire.Heartbeat{
		IntervalMs: ms(a.tracker.Interval()), Seq: a.seq, WatchdogMs: ms(a.tracker.Watchdog()), Memory: c.memory(now), TrialMs: c.nextProbeMS(now),
	})
}

// awaitAck checks a heartbeat that has no ack. It returns when to check again, or zero if
// there is nothing to wait for.
func (c *Conn) awaitAck(now time.Time) time.Time {
	a := c.adaptive
	if resendAt := steady.Time(c.beatSentAt).Add(a.resendAfter); now.Before(resendAt) {
		return resendAt
	}
	if c.lastHeard.Load() >= c.beatSentAt { // the client has sent another frame since, so it is alive
		c.beatSentAt = 0
		c.cancelMeasurement(now)
		return time.Time{}
	}

	if a.firstAttemptAt == 0 {
		a.firstAttemptAt = c.beatSentAt
	}
	if a.tracker.Unacked() {
		c.pushBeat(now)
		return now.Add(a.resendAfter)
	}

	// If the client pings on this connection before the time is over, the connection
	// stays open.
	timeout := a.slack + c.mon.timeout
	if end := steady.Time(a.firstAttemptAt).Add(timeout); now.Before(end) {
		return end
	}
	c.owner.End(protocol.Errorf(protocol.CloseHeartbeat, "no answer to the heartbeat within %v", timeout))
	return now.Add(c.mon.timeout)
}

// firstSentAt returns when the unacknowledged heartbeat was first sent.
func (c *Conn) firstSentAt() time.Time {
	if c.adaptive.firstAttemptAt != 0 {
		return steady.Time(c.adaptive.firstAttemptAt)
	}
	return steady.Time(c.beatSentAt)
}

// Acked handles the client's ack of a heartbeat.
func (c *Conn) Acked(ack *wire.HeartbeatAck, now time.Time) {
	a := c.adaptive
	if a == nil || c.beatSentAt == 0 || ack.GetSeq() != a.seq {
		return
	}

	first := c.firstSentAt()
	c.beatSentAt = 0
	if c.previousHeard >= steady.Nano(first) {
		c.cancelMeasurement(now)
	}
	c.mon.observe(a, a.tracker.Acked(*a.rules, fromMS(ack.GetLateMs()), now), now)
	c.provePause(now)

	// The next visit may skip its checks, with two exceptions. Over UDP, the client's port may have changed.
	// And if a class has discarded its estimate since the heartbeat was sent, the plan may be out of date.
	a.skipChecks = a.isMeasurement && !c.udp && c.mon.alarmed.Load() < steady.Nano(first)
}

// cancelMeasurement is called when another frame from the client has arrived before the ack. That frame may have
// reopened the path through a NAT, so the ack proves nothing. The heartbeat has already given the client an
// interval that assumed success, so a corrected one is sent.
func (c *Conn) cancelMeasurement(now time.Time) {
	if a := c.adaptive; a.isMeasurement {
		a.isMeasurement = false
		a.tracker.Sent(0)
		c.pushPolicy(now)
	}
}

// pushPolicy plans the next interval again, and sends it to the client.
func (c *Conn) pushPolicy(now time.Time) {
	c.plan(c.estimate(now), now)
	c.owner.Push(&wire.ServerFrame{Body: &wire.ServerFrame_HeartbeatPolicy{HeartbeatPolicy: c.Policy(now)}})
}

// Pinged handles a ping. It may mean that the client has missed a heartbeat: the network
// had dropped the connection's state, and created it again for the ping.
func (c *Conn) Pinged(now time.Time) {
	a := c.adaptive
	if a == nil || c.beatSentAt == 0 || !a.isMeasurement {
		return
	}
	if now.Sub(c.firstSentAt()) < a.slack/2 {
		return // too early to mean that: the ack is probably on its way
	}

	c.beatSentAt = 0
	a.endedSilence = 0
	c.recordFailure(heartbeat.Failure{Silence: a.silence, Ping: heartbeat.Acked}, now)
	c.pushPolicy(now)
}

// recordFailure records a lost heartbeat or connection.
func (c *Conn) recordFailure(f heartbeat.Failure, now time.Time) {
	verdict, o := c.adaptive.tracker.Failed(*c.adaptive.rules, f, now)
	c.mon.met.losses.WithLabelValues(verdict.String()).Inc()
	c.mon.observe(c.adaptive, o, now)
}

// plan sets the next interval from the class's current estimate.
func (c *Conn) plan(e heartbeat.Estimate, now time.Time) {
	a := c.adaptive
	a.version = e.Version
	interval := a.tracker.Plan(*a.rules, e, now, c.mon.random())
	c.extraSilence.Store(int64(max(interval-c.mon.interval, 0)))
	a.intervalMetric.Observe(interval.Seconds())
}

// memory returns what the client should store for its next connection.
func (c *Conn) memory(now time.Time) *wire.HeartbeatMemory {
	saved := c.adaptive.tracker.Saved(*c.adaptive.rules, now)
	return &wire.HeartbeatMemory{ProvenMs: ms(saved.Proven), DeadMs: ms(saved.Dead), State: saved.State}
}
