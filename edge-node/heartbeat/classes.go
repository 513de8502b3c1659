package heartbeat

import (
	"cmp"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/barrage-im/barrage/protocol/cluster/idle"
)

// Estimate is what a class tells its members about their network.
type Estimate struct {
	Interval time.Duration // silence that connections of the class survive; 0: unknown
	Version  uint32        // changes with Interval and Since: a member that knows another version must call Plan again
	Since    uint32        // when many connections were lost at once, in Unix seconds: older observations are invalid; 0: never
	Alarm    bool          // that was less than freeze ago, and nothing is learnt at present
	Probe    bool          // the calling member must search for the interval
}

// Addresses with a common prefix of this length count as one network. It is the usual
// size of a mobile carrier's address pool (IPv4), and of an allocation to a provider
// (IPv6).
const (
	prefix4 = 20
	prefix6 = 32
)

// ClassOf returns the class of a connection. label is the operator's name for the
// network, or "". If the client's own address is hidden by a proxy, addr is the zero
// Addr.
func ClassOf(t idle.Transport, addr netip.Addr, access idle.Access, label string) idle.Class {
	addr = addr.Unmap().WithZone("")
	c := idle.Class{Transport: t, IPv6: addr.Is6(), Access: access, Network: label}
	if label != "" || !addr.IsValid() {
		return c
	}

	bits := prefix4
	if c.IPv6 {
		bits = prefix6
	}
	if p, err := addr.Prefix(bits); err == nil {
		c.Network = p.String()
	}
	return c
}

// Limits of Classes.
const (
	DefaultClasses = 10_000
	MaxAge         = 7 * 24 * time.Hour // a class without members is deleted after this time
)

// Classes are the estimates of an edge. They are safe for concurrent use.
type Classes struct {
	limit int

	mu          sync.Mutex // guards the fields below
	known       map[idle.Class]*class
	all         window // outcomes of the members of all classes
	frozenUntil uint32 // until when nothing is learnt, because the fault is at this edge; Unix seconds
}

// NewClasses returns an empty table for at most limit classes; 0 means DefaultClasses.
func NewClasses(limit int) *Classes {
	if limit <= 0 {
		limit = DefaultClasses
	}
	return &Classes{limit: limit, known: map[idle.Class]*class{}}
}

// get returns a class, and creates it if necessary; nil if there are too many classes.
func (t *Classes) get(c idle.Class, now time.Time) *class {
	k := t.known[c]
	if k == nil {
		if len(t.known) >= t.limit && !t.evictOne(now) {
			return nil
		}
		k = &class{}
		t.known[c] = k
	}
	k.used = unix(now)
	return k
}

// evictOne deletes one class without members to free a place. It checks some classes,
// and deletes the one that has been unused for longest.
func (t *Classes) evictOne(now time.Time) bool {
	const sampleSize = 64
	var oldest idle.Class
	oldestUse := unix(now)
	looked := 0
	for c, k := range t.known {
		if k.members == 0 && k.used < oldestUse {
			oldest, oldestUse = c, k.used
		}
		looked++
		if looked == sampleSize {
			break
		}
	}

	if oldestUse == unix(now) {
		return false
	}
	delete(t.known, oldest)
	return true
}

// Join adds a member to a class. prober is true if the member must search for the
// interval; only a candidate is chosen for that. random is in [0, 1).
func (t *Classes) Join(c idle.Class, candidate bool, now time.Time, random float64) (e Estimate, prober bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	k := t.get(c, now)
	if k == nil {
		return Estimate{}, false
	}
	k.members++
	e = k.estimate(now)
	e.Probe = candidate && k.elect(now, random < proberShare)
	return e, e.Probe
}

// Leave removes a member from a class.
func (t *Classes) Leave(c idle.Class, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if k := t.known[c]; k != nil {
		k.members = max(k.members-1, 0)
		k.used = unix(now)
	}
}

// Estimate returns the class's current estimate. Call it only before Plan: a class with
// few observations makes the calling member a prober, if it is a candidate.
func (t *Classes) Estimate(c idle.Class, candidate bool, now time.Time) Estimate {
	t.mu.Lock()
	defer t.mu.Unlock()
	k := t.known[c]
	if k == nil {
		return Estimate{}
	}
	e := k.estimate(now)
	e.Probe = candidate && k.elect(now, false)
	return e
}

// Resign lets a class choose another prober at once, because the one that it chose at the time elected
// cannot probe any more. It does nothing if the class has chosen another one since.
func (t *Classes) Resign(c idle.Class, elected time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if k := t.known[c]; k != nil && k.elected == unix(elected) {
		k.elected = 0
	}
}

// Observe adds an observation of a member. source is a hash of the member's user, because
// the influence of one user is limited. alarm is true if this observation has raised the
// class's alarm.
func (t *Classes) Observe(c idle.Class, source uint64, o Observation, now time.Time) (alarm bool) {
	if o == (Observation{}) {
		return false
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	k := t.get(c, now)
	if k == nil || k.alarmed(now) {
		return false
	}

	if k.ceiling.observe(source, o, now) {
		k.update(now)
	}
	if pause := min(o.Pause, MaxPause); pause > k.interval {
		k.pause = pause
		k.update(now)
	}

	if o.Kept || o.Lost && k.losses.admit(source, now, lossEvery) {
		k.recent.count(o.Lost, now)
		t.all.count(o.Lost, now)
	}
	if o.Lost && k.dying() {
		if t.all.without(k.recent).dying(0) {
			t.frozenUntil = unix(now.Add(freeze)) // all classes lose connections, so the fault is at this edge
			return false
		}
		k.restart(now)
		return true
	}

	if o.Survived > 0 && unix(now) >= t.frozenUntil && k.voted.admit(source, now, voteEvery) {
		k.vote(o, now)
	}
	return false
}

// A Summary describes a class to operators.
type Summary struct {
	Class    idle.Class
	Estimate Estimate
	Members  int
	Alive    float64 // observations, weighted by age
	Dead     float64
}

// List returns at most limit classes, those with the most members first.
func (t *Classes) List(limit int, now time.Time) []Summary {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := make([]Summary, 0, len(t.known))
	for c, k := range t.known {
		s := Summary{Class: c, Estimate: k.estimate(now), Members: k.members}
		s.Alive, s.Dead = k.sum.Total()
		all = append(all, s)
	}
	slices.SortFunc(all, func(a, b Summary) int {
		return cmp.Or(b.Members-a.Members, cmp.Compare(b.Alive, a.Alive), cmp.Compare(a.Class.String(), b.Class.String()))
	})
	return all[:min(len(all), limit)]
}
