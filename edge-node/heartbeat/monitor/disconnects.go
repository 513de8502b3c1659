package monitor

import (
	"hash/maphash"
	"sync"
	"time"

	"github.com/barrage-im/barrage/edge-node/heartbeat"
	"github.com/barrage-im/barrage/protocol/ops/steady"
)

// The SDKs of 0.2.0 report a disconnect only after half of the interval, and never say when a probe
// connection was disconnected. The edge has seen those connections end, so it fills in the report. It cannot
// tell a disconnect from a client that has left, until that client comes back and continues.

const (
	// maxDisconnects is the number of users whose last disconnect is remembered. More are disconnected at once only when a
	// proxy restarts, and there is nothing to learn from that.
	maxDisconnects = 4096
	// maxDetours is how many connections to other edges a client may have lost in the meantime.
	maxDetours = 16
)

// A disconnect is a connection that ended during a silence, although neither side had closed it.
type disconnect struct {
	user    uint64 // hash
	session uint64 // hash of its id; 0: a probe connection
	at      time.Time
	silence time.Duration
}

// disconnects remembers the last disconnect of each user. A new one may replace that of another user.
type disconnects struct {
	mu   sync.Mutex // guards last
	last [maxDisconnects]disconnect
}

func (c *disconnects) put(one disconnect) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.last[one.user%maxDisconnects] = one
}

func (c *disconnects) take(user uint64) (one disconnect, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	one = c.last[user%maxDisconnects]
	if one.user != user {
		return disconnect{}, false
	}
	c.last[user%maxDisconnects] = disconnect{}
	return one, true
}

// Broke records that the connection has ended without a close frame from either side. Call it
// before Close.
func (c *Conn) Broke(user, session string, now time.Time) {
	if c.adaptive == nil && c.probe == 0 || c.sentAt != 0 {
		return
	}
	one := disconnect{user: c.mon.hash(user), at: now, silence: now.Sub(steady.Time(max(c.seen.Load(), c.Sent.Load())))}
	if c.probe == 0 {
		one.session = c.mon.hash(session)
	}
	if one.silence < c.mon.rules[0].MinDisconnectSilence() {
		c.mon.endedEarly(one.silence, now)
		return
	}
	c.mon.disconnects.put(one)
}

// seenDisconnect returns the disconnect that this edge has seen of a client that connects again. resumes is the
// id of its last session.
func (m *Monitor) seenDisconnect(user, resumes string, now time.Time) (f heartbeat.Failure, ok bool) {
	one, ok := m.disconnects.take(m.hash(user))
	if !ok || one.session == 0 || resumes == "" {
		return f, false
	}
	since := now.Sub(one.at)
	if one.session == m.hash(resumes) {
		return heartbeat.Failure{Silence: one.silence, Reconnect: since}, true
	}
	// A load balancer has sent the client to other edges since, where it was disconnected in the same way.
	return heartbeat.Failure{Silence: one.silence}, since >= one.silence*9/10 && since <= one.silence*maxDetours
}

// probeDisconnect returns the silence that ended the probe connection which a client reports as lost
// after silence. It returns silence if this edge has not seen that.
func (m *Monitor) probeDisconnect(user string, silence time.Duration, now time.Time) time.Duration {
	if one, ok := m.disconnects.take(m.hash(user)); ok && one.session == 0 && now.Sub(one.at) < m.rules[0].MinDisconnectSilence() {
		return min(one.silence, silence)
	}
	return silence
}

func (m *Monitor) hash(s string) uint64 { return maphash.String(m.seed, s) }
