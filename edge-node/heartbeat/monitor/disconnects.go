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

// A client can only guess when its connection ended: a locked phone is told when it wakes up. So the edge
// remembers how connections ended, and checks the reports of clients against that. It also fills in the
// reports that the SDKs of 0.2.0 leave out. Nothing counts until the client comes back and continues.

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
	user    uint64 // hash, or probeKey
	session uint64 // hash of its id
	network uint64 // see Monitor.networkOf
	at      time.Time
	silence time.Duration // in both directions
	unheard time.Duration // since the client's last frame
	end     End
	state   uint32 // of the memory that the client was given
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
		at: now, end: end, unacked: c.sentAt != 0,
		silence: now.Sub(steady.Time(max(c.seen.Load(), c.Sent.Load()))), unheard: now.Sub(steady.Time(c.seen.Load())),
	}
	switch a := c.adaptive; {
	case a != nil:
		record.user = c.mon.hash(user)
		record.session = c.mon.hash(session)
		record.network = c.mon.networkOf(a.class)
		record.hidden = !a.foreground
		record.state = a.tracker.Saved(*a.rules, now).State
		c.vacate()
	case c.probe > 0:
		record.user = c.mon.probeKey(user)
	default:
		return
	}

	if record.broke() && record.silence < c.mon.rules[0].MinDisconnectSilence() {
		c.mon.endedEarly(record.silence, now)
	}
	c.mon.disconnects.put(record)
}

// broke reports whether the connection ended during a silence, although neither side had closed it.
func (d disconnect) broke() bool { return d.end == Broken && !d.unacked }

// lastFailure returns how the last connection of a client has failed, if it has. class is that of the new one.
// If the client has changed networks without noticing, its memory of the old one is removed from hello.
func (m *Monitor) lastFailure(hello *wire.HeartbeatHello, who Client, class idle.Class, now time.Time) (heartbeat.Failure, bool) {
	failure, reported := m.failureOf(hello.GetLost())
	record, found := m.disconnects.take(m.hash(who.User))
	since := now.Sub(record.at)
	visible := !hello.GetBackground()
	seen := found && record.session == m.hash(who.Resumes)
	cut := record.broke() && record.silence >= m.rules[0].MinDisconnectSilence() && who.Resumes != ""

	// A phone that leaves a network cannot close its socket there. After a cut, the new address is that of another proxy.
	moved := record.network != m.networkOf(class) && (!cut || since > noticeTime)

	// A load balancer may have sent the client to other edges since, where it was cut in the same way.
	detour := cut && record.hidden != visible && since >= record.silence*9/10 && since <= record.silence*maxDetours

	remembersOldNetwork := reported && !failure.OtherNetwork || hello.GetMemory().GetState() == record.state
	if seen && moved && remembersOldNetwork {
		hello.Memory = nil
	}

	switch {
	case reported && seen:
		failure.OtherNetwork = failure.OtherNetwork || moved
		return m.correct(failure, record, visible, since), true
	case reported:
		failure.Unseen = !detour || (failure.Silence-record.silence).Abs() > record.silence/20
		// A phone is visible when it has just been unlocked. A client that was visible all along has no long silences.
		failure.Doubtful = failure.Unseen && visible
		failure.Suspended = failure.Doubtful && failure.Silence > m.rules[0].Limit(heartbeat.Foreground)
		return failure, true
	case hello.GetMemory() == nil: // a page that was reloaded resumes too, but has no memory
		return failure, false
	case seen:
		return heartbeat.Failure{Silence: record.silence, Reconnect: since}, cut
	}
	return heartbeat.Failure{Silence: record.silence}, detour
}

// correct checks a client's report against what this edge saw of the same connection. since is the time since it ended.
func (m *Monitor) correct(failure heartbeat.Failure, record disconnect, visible bool, since time.Duration) heartbeat.Failure {
	unnoticed := since - failure.Reconnect
	switch {
	case record.hidden && visible: // the user has woken the application
		failure.Suspended = true
	case record.end == Abandoned:
		failure.Unseen = true
	case !record.unacked && record.unheard < m.rules[0].MinDisconnectSilence():
		failure.Suspended = true
	case failure.Ping != heartbeat.NoPing:
		failure.Doubtful = unnoticed > failure.Silence+timerDelay
	case unnoticed > noticeTime:
		failure.Suspended = true
	case !record.unacked:
		failure.Silence = min(failure.Silence, record.silence)
	}
	return failure
}

// probeDisconnect returns the silence that ended the probe connection which a client reports as lost
// after silence. It returns silence if this edge has not seen that.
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
