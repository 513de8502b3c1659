package monitor

import (
	"strings"
	"sync/atomic"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/cluster/idle"
	"github.com/barrage-im/barrage/protocol/ops/steady"
	"github.com/barrage-im/barrage/protocol/transport"
	"github.com/barrage-im/barrage/protocol/wire"
)

// An Owner is the session of a Conn. The Conn calls it with the session's lock held.
type Owner interface {
	// Push queues a frame, and sends it if the connection can accept it. The owner calls
	// Conn.Flushed when the frame has been sent.
	Push(*wire.ServerFrame)
	// End closes the connection.
	End(*protocol.Error)
	// Schedule requests a call of Conn.Visit at this time, or sooner.
	Schedule(time.Time)
	// Transport returns the connection.
	Transport() transport.Conn
	// ShowsPresence reports whether the session is in a room that announces who leaves.
	ShowsPresence() bool
}

// A Conn is the heartbeat of one connection. It has no lock and no timer: the owner calls its
// methods with its own lock held, except where a method says otherwise, and passes the time.
type Conn struct {
	// Set by Init, never changed.
	mon   *Monitor
	owner Owner

	// Sent is when bytes were last sent to the client, as steady.Nano. Anyone who writes to the
	// connection sets it.
	Sent          atomic.Int64
	lastHeard     atomic.Int64 // steady.Nano: when the last frame arrived
	extraSilence  atomic.Int64 // nanoseconds beyond the fixed interval for which the client may be silent
	previousHeard int64        // steady.Nano: when the frame before the last one arrived; owned by the reader

	beatSentAt int64         // when the unacknowledged heartbeat was sent; 0: there is none
	adaptive   *adaptive     // nil: heartbeats have the fixed interval
	probe      time.Duration // the silence that this connection tests; 0: an ordinary connection
	beatQueued bool          // a heartbeat waits for the connection
	udp        bool          // never changed
}

// Init prepares c for a connection that was accepted at now, which is a steady.Nano.
func (c *Conn) Init(m *Monitor, owner Owner, udp bool, now int64) {
	c.mon = m
	c.owner = owner
	c.udp = udp
	c.lastHeard.Store(now)
	c.Sent.Store(now)
}

// Heard records a frame from the client. The reader calls it without the lock. If it returns
// true, the frame has ended a silence, and the reader must call SilenceEnded.
func (c *Conn) Heard(now int64) bool {
	c.previousHeard = c.lastHeard.Swap(now)
	return c.udp && now-c.previousHeard >= int64(time.Second)
}

// HeardAt returns the time of the client's last frame, as steady.Nano. It needs no lock.
func (c *Conn) HeardAt() int64 { return c.lastHeard.Load() }

// HeardUntil returns the time of the client's last frame, plus the extra silence that this
// client is allowed, as steady.Nano. It needs no lock.
func (c *Conn) HeardUntil() int64 { return c.lastHeard.Load() + c.extraSilence.Load() }

// Flushed records that all queued frames were sent by a write between two times, as steady.Nano.
// A heartbeat counts from the beginning, because its ack may be heard before the write returns.
// A silence counts from the end, so that it never seems longer than it was.
func (c *Conn) Flushed(began, ended int64) {
	c.Sent.Store(ended)
	if c.beatQueued {
		c.beatQueued, c.beatSentAt = false, began
	}
}

// Visit sends a heartbeat or ends the connection, if either is due. It returns when the next
// visit is due.
func (c *Conn) Visit(now time.Time) (next time.Time) {
	switch {
	case c.probe > 0:
		return c.visitProbe(now)
	case c.adaptive != nil:
		return c.visitAdaptive(now)
	}
	return c.visitFixed(now)
}

// visitFixed does the work of Visit for a client that does not support the adaptive
// heartbeat.
func (c *Conn) visitFixed(now time.Time) (next time.Time) {
	seen, sent := c.lastHeard.Load(), c.Sent.Load()
	if c.beatSentAt != 0 && seen >= c.beatSentAt {
		c.beatSentAt = 0
	}

	// A heartbeat is due when either side has been silent. Only frames from the client
	// show that it is alive, so a client that only listens needs heartbeats however much
	// it receives. A client that only publishes needs them to know that the server is
	// alive.
	quiet := now.Sub(steady.Time(min(seen, sent)))
	switch {
	case c.beatSentAt != 0 && now.Sub(steady.Time(c.beatSentAt)) >= c.mon.timeout:
		c.owner.End(protocol.Errorf(protocol.CloseHeartbeat, "no answer to the heartbeat within %v", c.mon.timeout))
	case c.beatSentAt == 0 && !c.beatQueued && quiet >= c.mon.interval:
		c.sendHeartbeat(&wire.Heartbeat{IntervalMs: ms(c.mon.interval)})
		quiet = 0
	}

	switch {
	case c.beatSentAt != 0:
		return steady.Time(c.beatSentAt).Add(c.mon.timeout)
	case c.beatQueued: // the heartbeat is not sent yet; the transport closes connections that accept no bytes
		return now.Add(c.mon.timeout)
	}
	return now.Add(c.mon.interval - quiet)
}

// sendHeartbeat sends a heartbeat of any kind: fixed, adaptive or that of a probe.
func (c *Conn) sendHeartbeat(h *wire.Heartbeat) {
	c.beatQueued = true
	c.owner.Push(&wire.ServerFrame{Body: &wire.ServerFrame_Heartbeat{Heartbeat: h}})
	c.mon.met.heartbeats.Inc()
}

// Policy returns the heartbeat's current settings, for the client.
func (c *Conn) Policy(now time.Time) *wire.HeartbeatPolicy {
	if c.adaptive == nil {
		return &wire.HeartbeatPolicy{IntervalMs: ms(c.mon.interval), TimeoutMs: ms(c.mon.timeout)}
	}
	t := &c.adaptive.tracker
	return &wire.HeartbeatPolicy{
		IntervalMs: ms(t.Interval()), TimeoutMs: ms(c.mon.timeout), WatchdogMs: ms(t.Watchdog()),
		Memory: c.memory(now), Server: serverName(c.mon.core.Incarnation()), TrialMs: c.nextProbeMS(now),
		CutMs: ms(c.adaptive.rules.MinDisconnectSilence()),
	}
}

func ms(d time.Duration) uint32 { return uint32(d.Milliseconds()) }

func accessOf(hint string) idle.Access {
	switch strings.ToLower(hint) {
	case "wifi":
		return idle.WiFi
	case "cellular":
		return idle.Cellular
	case "ethernet":
		return idle.Wired
	}
	return idle.UnknownAccess
}

func fromMS(ms uint32) time.Duration { return time.Duration(ms) * time.Millisecond }
