package monitor

import (
	"hash/maphash"
	"sync"
	"time"

	"github.com/barrage-im/barrage/edge-node/heartbeat"
	"github.com/barrage-im/barrage/protocol/ops/steady"
)

// The SDKs of 0.2.0 report a cut only after half of the interval, and never say when a probe
// connection was cut. The edge has seen those connections end, so it fills in the report. It cannot
// tell a cut from a client that has left, until that client comes back and continues.

const (
	// maxCuts is the number of users whose last cut is remembered. More are cut at once only when a
	// proxy restarts, and there is nothing to learn from that.
	maxCuts = 4096
	// maxDetours is how many connections to other edges a client may have lost in the meantime.
	maxDetours = 16
)

// A cut is a connection that ended during a silence, although neither side had closed it.
type cut struct {
	user    uint64 // hash
	session uint64 // hash of its id; 0: a probe connection
	at      time.Time
	silence time.Duration
}

// cuts remembers the last cut of each user. A new one may replace that of another user.
type cuts struct {
	mu   sync.Mutex // guards last
	last [maxCuts]cut
}

func (c *cuts) put(one cut) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.last[one.user%maxCuts] = one
}

func (c *cuts) take(user uint64) (one cut, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if one = c.last[user%maxCuts]; one.user != user {
		return cut{}, false
	}
	c.last[user%maxCuts] = cut{}
	return one, true
}

// Broke records that the connection has ended without a close frame from either side. Call it
// before Close.
func (c *Conn) Broke(user, session string, now time.Time) {
	if c.adaptive == nil && c.probe == 0 || c.asked != 0 {
		return
	}
	one := cut{user: c.mon.hash(user), at: now, silence: now.Sub(steady.Time(max(c.seen.Load(), c.Sent.Load())))}
	if c.probe == 0 {
		one.session = c.mon.hash(session)
	}
	if one.silence < c.mon.rules[0].CutAfter() {
		c.mon.endedEarly(one.silence, now)
		return
	}
	c.mon.cuts.put(one)
}

// seenCut returns the cut that this edge has seen of a client that connects again. resumes is the
// id of its last session.
func (m *Monitor) seenCut(user, resumes string, now time.Time) (f heartbeat.Failure, ok bool) {
	one, ok := m.cuts.take(m.hash(user))
	if !ok || one.session == 0 || resumes == "" {
		return f, false
	}
	since := now.Sub(one.at)
	if one.session == m.hash(resumes) {
		return heartbeat.Failure{Silence: one.silence, Reconnect: since}, true
	}
	// A load balancer has sent the client to other edges since, where it was cut in the same way.
	return heartbeat.Failure{Silence: one.silence}, since >= one.silence*9/10 && since <= one.silence*maxDetours
}

// probeCut returns after which silence the probe connection was cut that a client reports as lost
// after silence. It returns silence if this edge has not seen that.
func (m *Monitor) probeCut(user string, silence time.Duration, now time.Time) time.Duration {
	if one, ok := m.cuts.take(m.hash(user)); ok && one.session == 0 && now.Sub(one.at) < m.rules[0].CutAfter() {
		return min(one.silence, silence)
	}
	return silence
}

func (m *Monitor) hash(s string) uint64 { return maphash.String(m.seed, s) }
