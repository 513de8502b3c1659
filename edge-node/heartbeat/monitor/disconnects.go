package monitor

import (
	"hash/maphash"
	"sync"
	"time"

	"github.com/barrage-im/barrage/edge-node/heartbeat"
	"github.com/barrage-im/barrage/protocol/cluster/idle"
	"github.com/barrage-im/barrage/protocol/ops/steady"
	"github.com/barrage-im/barrage/protocol/wire"
)

// A client that reconnects reports how its last connection ended, and the heartbeat interval is adapted to that.
// But the client may be wrong: a locked phone notices the loss only when it wakes up. So the edge keeps its own
// record of each disconnect, and checks the report against it. The record also replaces the reports that the
// SDKs of 0.2.0 leave out. A record has no effect unless its client reconnects.

const (
	// maxDisconnects is the number of disconnects that are remembered. Reports about older ones are
	// treated like those about another edge.
	maxDisconnects = 4096
	// maxDetours is how many connections to other edges a client may have lost in the meantime.
	maxDetours = 16
	// noticeTime is how soon a running client starts to reconnect after its connection was closed.
	noticeTime = 5 * time.Second
	// timerDelay is how late the watchdog of a running client may be. Hidden pages run timers once a minute.
	timerDelay = time.Minute
)

// An End is how a connection ended, as the edge saw it.
type End uint8

// The ends of a connection.
const (
	Closed    End = iota // one side has closed it
	Broken               // it has ended without a close frame
	Abandoned            // it is still open, but the client continues on another one
)

// A disconnect is what the edge saw of the end of a connection.
type disconnect struct {
	user    uint64 // hash of the user, or probeKey for a probe connection
	session uint64 // hash of the session's id
	network uint64 // see Monitor.networkOf
	at      time.Time
	silence time.Duration // time since the last frame in either direction
	unheard time.Duration // time since the client's last frame
	end     End
	state   uint32 // heartbeat.Saved.State, which the client stores for its next connection
	unacked bool   // a heartbeat was waiting for its ack
	hidden  bool   // the application was in the background
}

// disconnects remembers the last disconnect of each user. A new one replaces the oldest.
type disconnects struct {
	mu    sync.Mutex // guards the fields below
	ring  [maxDisconnects]disconnect
	next  int            // the oldest entry of ring
	index map[uint64]int // in ring, by user
}

func (c *disconnects) put(record disconnect) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.index == nil {
		c.index = make(map[uint64]int)
	}
	if oldest := c.ring[c.next].user; c.index[oldest] == c.next {
		delete(c.index, oldest)
	}
	c.ring[c.next] = record
	c.index[record.user] = c.next
	c.next = (c.next + 1) % maxDisconnects
}

func (c *disconnects) take(user uint64) (record disconnect, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	i, ok := c.index[user]
	if !ok {
		return disconnect{}, false
	}
	delete(c.index, user)
	return c.ring[i], true
}

// Ended records how the connection has ended. Call it before Close.
func (c *Conn) Ended(end End, user, session string, now time.Time) {
	record := disconnect{
		at: now, end: end, unacked: c.beatSentAt != 0,
		silence: now.Sub(steady.Time(max(c.lastHeard.Load(), c.Sent.Load()))), unheard: now.Sub(steady.Time(c.lastHeard.Load())),
	}
	switch a := c.adaptive; {
	case a != nil:
		record.user = c.mon.hash(user)
		record.session = c.mon.hash(session)
		record.network = c.mon.networkOf(a.class)
		record.hidden = !a.foreground
		record.state = a.tracker.Saved(*a.rules, now).State
		c.releaseProberRole()
	case c.probe > 0:
		record.user = c.mon.probeKey(user)
	default:
		return
	}

	// All transports have the same floor, so this file uses the rules of the first one.
	if record.broke() && record.silence < c.mon.rules[0].MinDisconnectSilence() {
		c.mon.endedEarly(record.silence, now)
	}
	c.mon.disconnects.put(record)
}

// broke reports whether the connection ended during a silence, although neither side had closed it.
func (d disconnect) broke() bool { return d.end == Broken && !d.unacked }

// lastFailure returns how a client's previous connection failed, and whether it failed at all. class belongs to the
// new connection. If the client has changed networks without noticing, the measurements that it has stored for
// the old network (hello.Memory) are removed.
func (m *Monitor) lastFailure(hello *wire.HeartbeatHello, who Client, class idle.Class, now time.Time) (heartbeat.Failure, bool) {
	failure, reported := m.failureOf(hello.GetLost())
	record, found := m.disconnects.take(m.hash(who.User))
	recordAge := now.Sub(record.at)
	visible := !hello.GetBackground()
	endedHere := found && record.session == m.hash(who.Resumes)
	droppedWhileIdle := record.broke() && record.silence >= m.rules[0].MinDisconnectSilence() && who.Resumes != ""

	// A new address usually means a new network. But a client that returns right after its idle connection was
	// dropped has only come through another proxy: a phone that leaves a network cannot close its socket there.
	returnedAtOnce := droppedWhileIdle && recordAge <= noticeTime
	changedNetwork := record.network != m.networkOf(class) && !returnedAtOnce

	// The record may describe an older connection. A load balancer may have sent the client to other edges
	// since, where each connection was dropped after the same silence. That takes about one silence for each edge.
	sameVisibility := record.hidden == hello.GetBackground()
	ageFitsDetour := recordAge >= record.silence*9/10 && recordAge <= record.silence*maxDetours
	droppedElsewhereToo := droppedWhileIdle && sameVisibility && ageFitsDetour

	remembersOldNetwork := (reported && !failure.OtherNetwork) || hello.GetMemory().GetState() == record.state
	if endedHere && changedNetwork && remembersOldNetwork {
		hello.Memory = nil
	}

	switch {
	case reported && endedHere:
		failure.OtherNetwork = failure.OtherNetwork || changedNetwork
		return m.correct(failure, record, visible, recordAge), true
	case reported:
		failure.Unseen = !droppedElsewhereToo || !sameSilence(failure.Silence, record.silence)
		// An application that is visible now may have just been woken, so its report is doubtful. It must have been
		// suspended if it reports a longer silence than the heartbeats of a visible application allow.
		failure.Doubtful = failure.Unseen && visible
		failure.Suspended = failure.Doubtful && failure.Silence > m.rules[0].Limit(heartbeat.Foreground)
		return failure, true
	case hello.GetMemory() == nil: // a page that was reloaded resumes too, but has no memory
		return failure, false
	case endedHere:
		return heartbeat.Failure{Silence: record.silence, Reconnect: recordAge}, droppedWhileIdle
	}
	return heartbeat.Failure{Silence: record.silence}, droppedElsewhereToo
}

// correct checks a client's report against what this edge saw of the same connection. visible says that the application
// is in the foreground now, and recordAge is the time since the connection ended.
func (m *Monitor) correct(failure heartbeat.Failure, record disconnect, visible bool, recordAge time.Duration) heartbeat.Failure {
	// This is how long the client took to notice the loss and start to reconnect.
	unnoticed := recordAge - failure.Reconnect
	switch {
	case record.hidden && visible: // the user has woken the application
		failure.Suspended = true
	case record.end == Abandoned:
		failure.Unseen = true
	case !record.unacked && record.unheard < m.rules[0].MinDisconnectSilence(): // too soon for an idle timeout
		failure.Suspended = true
	case failure.Ping != heartbeat.NoPing: // the client's watchdog has found the loss, but perhaps too late
		failure.Doubtful = unnoticed > failure.Silence+timerDelay
	case unnoticed > noticeTime: // a running client would have reconnected sooner
		failure.Suspended = true
	case !record.unacked: // the report is plausible, but the silence was no longer than the edge has measured
		failure.Silence = min(failure.Silence, record.silence)
	}
	return failure
}

// probeDisconnect corrects the silence after which a client claims to have lost its probe connection.
// If this edge saw the connection break sooner, it returns the edge's own measurement.
func (m *Monitor) probeDisconnect(user string, silence time.Duration) time.Duration {
	if record, ok := m.disconnects.take(m.probeKey(user)); ok && record.broke() {
		return min(record.silence, silence)
	}
	return silence
}

// probeKey keeps a user's probe connection apart from the main one.
func (m *Monitor) probeKey(user string) uint64 { return m.hash(user) + 1 }

// networkOf identifies the network of a class, whatever the transport.
func (m *Monitor) networkOf(c idle.Class) uint64 { return m.hash(c.Network) + uint64(c.Access) }

func (m *Monitor) hash(s string) uint64 { return maphash.String(m.seed, s) }
