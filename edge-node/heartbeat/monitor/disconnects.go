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

func (c *disconnects) put(one disconnect) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.index == nil {
		c.index = make(map[uint64]int)
	}
	if oldest := c.ring[c.next].user; c.index[oldest] == c.next {
		delete(c.index, oldest)
	}
	c.ring[c.next], c.index[one.user] = one, c.next
	c.next = (c.next + 1) % maxDisconnects
}

func (c *disconnects) take(user uint64) (one disconnect, ok bool) {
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
	one := disconnect{
		at: now, end: end, unacked: c.sentAt != 0,
		silence: now.Sub(steady.Time(max(c.seen.Load(), c.Sent.Load()))), unheard: now.Sub(steady.Time(c.seen.Load())),
	}
	switch a := c.adaptive; {
	case a != nil:
		one.user, one.session, one.network, one.hidden = c.mon.hash(user), c.mon.hash(session), c.mon.networkOf(a.class), !a.foreground
		one.state = a.tracker.Saved(*a.rules, now).State
		c.vacate()
	case c.probe > 0:
		one.user = c.mon.probeKey(user)
	default:
		return
	}
	if one.broke() && one.silence < c.mon.rules[0].MinDisconnectSilence() {
		c.mon.endedEarly(one.silence, now)
	}
	c.mon.disconnects.put(one)
}

// broke reports whether the connection ended during a silence, although neither side had closed it.
func (d disconnect) broke() bool { return d.end == Broken && !d.unacked }

// lastFailure returns how the last connection of a client has failed, if it has. class is that of the new one.
// If the client has changed networks without noticing, its memory of the old one is removed from hello.
func (m *Monitor) lastFailure(hello *wire.HeartbeatHello, who Client, class idle.Class, now time.Time) (heartbeat.Failure, bool) {
	f, reported := m.failureOf(hello.GetLost())
	one, found := m.disconnects.take(m.hash(who.User))
	since, visible := now.Sub(one.at), !hello.GetBackground()
	seen := found && one.session == m.hash(who.Resumes)
	cut := one.broke() && one.silence >= m.rules[0].MinDisconnectSilence() && who.Resumes != ""
	// A phone that leaves a network cannot close its socket there. After a cut, the new address is that of another proxy.
	moved := one.network != m.networkOf(class) && (!cut || since > noticeTime)
	// A load balancer may have sent the client to other edges since, where it was cut in the same way.
	detour := cut && one.hidden != visible && since >= one.silence*9/10 && since <= one.silence*maxDetours
	if seen && moved && (reported && !f.OtherNetwork || hello.GetMemory().GetState() == one.state) {
		hello.Memory = nil
	}
	switch {
	case reported && seen:
		f.OtherNetwork = f.OtherNetwork || moved
		return m.correct(f, one, visible, since), true
	case reported:
		f.Unseen = !detour || (f.Silence-one.silence).Abs() > one.silence/20
		// A phone is visible when it has just been unlocked. A client that was visible all along has no long silences.
		f.Doubtful = f.Unseen && visible
		f.Suspended = f.Doubtful && f.Silence > m.rules[0].Limit(heartbeat.Foreground)
		return f, true
	case hello.GetMemory() == nil: // a page that was reloaded resumes too, but has no memory
		return f, false
	case seen:
		return heartbeat.Failure{Silence: one.silence, Reconnect: since}, cut
	}
	return heartbeat.Failure{Silence: one.silence}, detour
}

// correct checks a client's report against what this edge saw of the same connection, since ago.
func (m *Monitor) correct(f heartbeat.Failure, one disconnect, visible bool, since time.Duration) heartbeat.Failure {
	unnoticed := since - f.Reconnect
	switch {
	case one.hidden && visible: // the user has woken the application
		f.Suspended = true
	case one.end == Abandoned:
		f.Unseen = true
	case !one.unacked && one.unheard < m.rules[0].MinDisconnectSilence():
		f.Suspended = true
	case f.Ping != heartbeat.NoPing:
		f.Doubtful = unnoticed > f.Silence+timerDelay
	case unnoticed > noticeTime:
		f.Suspended = true
	case !one.unacked:
		f.Silence = min(f.Silence, one.silence)
	}
	return f
}

// probeDisconnect returns the silence that ended the probe connection which a client reports as lost
// after silence. It returns silence if this edge has not seen that.
func (m *Monitor) probeDisconnect(user string, silence time.Duration) time.Duration {
	if one, ok := m.disconnects.take(m.probeKey(user)); ok && one.broke() {
		return min(one.silence, silence)
	}
	return silence
}

// probeKey keeps a user's probe connection apart from the main one.
func (m *Monitor) probeKey(user string) uint64 { return m.hash(user) + 1 }

// networkOf identifies the network of a class, whatever the transport.
func (m *Monitor) networkOf(c idle.Class) uint64 { return m.hash(c.Network) + uint64(c.Access) }

func (m *Monitor) hash(s string) uint64 { return maphash.String(m.seed, s) }
