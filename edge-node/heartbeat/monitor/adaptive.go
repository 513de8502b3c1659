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

// adaptive is the adaptive heartbeat of one connection. Two durations matter: the silence in
// both directions decides when the next heartbeat is sent, and the time without frames
// from the client decides when the client is gone, whatever was sent to it.
type adaptive struct {
	// The fields that every visit needs come first, side by side: with a
	// million sessions, most of the time is spent on loading them.
	tracker    heartbeat.Tracker
	rules      *heartbeat.Rules
	early      time.Duration  // shortens the silence before the next heartbeat only: see Monitor.phase and applyChanges; 0: no limit
	repeat     time.Duration  // time after which an unacknowledged heartbeat is sent again
	version    uint32         // version of the class's estimate that the last plan used
	mode       heartbeat.Mode // the mode that tracker was given last
	foreground bool           // the application is in the foreground
	measures   bool           // the silence before the last heartbeat was as long as planned, so its ack is a measurement
	rests      bool           // the last heartbeat was acknowledged, and nothing has changed since

	place *place // nil unless the class has chosen this connection as its prober

	class   idle.Class
	source  uint64              // hash of the user or address that the measurements come from
	granted prometheus.Observer // metric of the class's intervals

	probes bool // the client can test longer silences on separate connections

	// The last heartbeat.
	seq     uint32
	silence time.Duration // the silence before it
	slack   time.Duration // how long after the heartbeat is due the client's watchdog sends a ping
	first   int64         // when it was first sent, if it was sent again; else 0

	at   address       // the client's address at the last check
	wake time.Duration // the longest silence since then that ended with a frame from the client
}

// rideTime is how recent other traffic must be for a heartbeat to be sent along with it.
// The radio of a phone is still awake then, so the heartbeat does not wake it.
const rideTime = 2 * time.Second

// visitAdaptive does the work of Visit for a client that supports the adaptive heartbeat.
func (c *Conn) visitAdaptive(now time.Time) (next time.Time) {
	a := c.adaptive
	if c.queued { // the heartbeat is not sent yet; the transport closes connections that accept no bytes
		return now.Add(c.mon.timeout)
	}
	if c.sentAt != 0 {
		next = c.await(now)
		if !next.IsZero() {
			return next
		}
	}

	if a.rests {
		a.rests = false
		return steady.Time(c.seen.Load()).Add(a.tracker.Interval())
	}

	watchdog := a.tracker.Watchdog()
	estimate := c.applyChanges(now)
	seen, sent := c.seen.Load(), c.Sent.Load()
	unheard := now.Sub(steady.Time(seen))
	silence := now.Sub(steady.Time(max(seen, sent)))
	interval := a.tracker.Interval()
	if a.early > 0 {
		interval = min(interval, a.early)
	}

	watchesPause := c.watchPause(silence, estimate)
	radioAwake := unheard >= c.mon.interval && now.Sub(steady.Time(sent)) < rideTime
	if unheard >= interval || radioAwake {
		if silence >= watchdog {
			silence = 0 // this process has stalled, and may not have read the client's ping yet
		}
		c.sendBeat(silence, estimate, now)
		return now.Add(a.repeat)
	}

	next = now.Add(interval - unheard)
	// Other traffic may follow and carry a heartbeat along, so check again after the fixed interval.
	// This is not needed after a full silence: then the next one will probably be full too.
	if silence < c.mon.interval && (!a.measures || unheard >= c.mon.interval) {
		next = now.Add(min(interval-unheard, c.mon.interval-unheard%c.mon.interval))
	}
	if soon := now.Add(rideTime); watchesPause && soon.Before(next) {
		return soon
	}
	return next
}

// sendBeat sends a heartbeat after a silence, and plans the next one from the class's
// estimate.
func (c *Conn) sendBeat(silence time.Duration, e heartbeat.Estimate, now time.Time) {
	a := c.adaptive
	a.seq = max(a.seq+1, 1)
	a.slack = a.tracker.Watchdog() - a.tracker.Interval()
	a.repeat = a.tracker.Repeat()
	a.silence = silence
	a.first = 0

	// The client's interval may be a little shorter than the planned one.
	a.measures = silence >= a.tracker.Interval()*9/10 && a.tracker.Counts(silence, now)
	if !a.measures {
		silence = 0
	}
	a.tracker.Sent(silence)
	if a.measures {
		c.plan(e, now)
	}

	a.early = 0
	c.mon.met.saved.Add(max(0, float64(silence/c.mon.interval)-1))
	c.pushBeat(now)
}

func (c *Conn) pushBeat(now time.Time) {
	a := c.adaptive
	c.sendHeartbeat(&wire.Heartbeat{
		IntervalMs: ms(a.tracker.Interval()), Seq: a.seq, WatchdogMs: ms(a.tracker.Watchdog()), Memory: c.memory(now), TrialMs: c.nextProbeMS(now),
	})
}

// await checks a heartbeat that has no ack. It returns when to check again, or zero if
// there is nothing to wait for.
func (c *Conn) await(now time.Time) time.Time {
	a := c.adaptive
	if late := steady.Time(c.sentAt).Add(a.repeat); now.Before(late) {
		return late
	}
	if c.seen.Load() >= c.sentAt { // the client has sent another frame since, so it is alive
		c.sentAt = 0
		c.retract(now)
		return time.Time{}
	}

	if a.first == 0 {
		a.first = c.sentAt
	}
	if a.tracker.Unacked() {
		c.pushBeat(now)
		return now.Add(a.repeat)
	}

	// If the client pings on this connection before the time is over, the connection
	// stays open.
	timeout := a.slack + c.mon.timeout
	if end := steady.Time(a.first).Add(timeout); now.Before(end) {
		return end
	}
	c.owner.End(protocol.Errorf(protocol.CloseHeartbeat, "no answer to the heartbeat within %v", timeout))
	return now.Add(c.mon.timeout)
}

// firstSentAt returns when the unacknowledged heartbeat was first sent.
func (c *Conn) firstSentAt() time.Time {
	if c.adaptive.first != 0 {
		return steady.Time(c.adaptive.first)
	}
	return steady.Time(c.sentAt)
}

// Acked handles the client's ack of a heartbeat.
func (c *Conn) Acked(ack *wire.HeartbeatAck, now time.Time) {
	a := c.adaptive
	if a == nil || c.sentAt == 0 || ack.GetSeq() != a.seq {
		return
	}

	first := c.firstSentAt()
	c.sentAt = 0
	if c.before >= steady.Nano(first) {
		c.retract(now)
	}
	c.mon.observe(a, a.tracker.Acked(*a.rules, fromMS(ack.GetLateMs()), now), now)
	c.provePause(now)

	// Over UDP the client's port may have changed. And a heartbeat that was sent before
	// an alarm was planned from an estimate that is no longer valid.
	a.rests = a.measures && !c.udp && c.mon.alarmed.Load() < steady.Nano(first)
}

// retract handles a frame that the client has sent before it acknowledged a heartbeat. That frame may
// have opened a path for the heartbeat, so nothing is proven. But the heartbeat has told the client
// that it survived the silence, and has given it an interval to match.
func (c *Conn) retract(now time.Time) {
	if a := c.adaptive; a.measures {
		a.measures = false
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
	if a == nil || c.sentAt == 0 || !a.measures {
		return
	}
	if now.Sub(c.firstSentAt()) < a.slack/2 {
		return // too early to mean that: the ack is probably on its way
	}

	c.sentAt = 0
	a.wake = 0
	c.failed(heartbeat.Failure{Silence: a.silence, Ping: heartbeat.Acked}, now)
	c.pushPolicy(now)
}

// failed records a lost heartbeat or connection.
func (c *Conn) failed(f heartbeat.Failure, now time.Time) {
	verdict, o := c.adaptive.tracker.Failed(*c.adaptive.rules, f, now)
	c.mon.met.losses.WithLabelValues(verdict.String()).Inc()
	c.mon.observe(c.adaptive, o, now)
}

// plan sets the next interval from the class's current estimate.
func (c *Conn) plan(e heartbeat.Estimate, now time.Time) {
	a := c.adaptive
	a.version = e.Version
	interval := a.tracker.Plan(*a.rules, e, now, c.mon.random())
	c.longer.Store(int64(max(interval-c.mon.interval, 0)))
	a.granted.Observe(interval.Seconds())
}

// memory returns what the client should store for its next connection.
func (c *Conn) memory(now time.Time) *wire.HeartbeatMemory {
	saved := c.adaptive.tracker.Saved(*c.adaptive.rules, now)
	return &wire.HeartbeatMemory{ProvenMs: ms(saved.Proven), DeadMs: ms(saved.Dead), State: saved.State}
}
