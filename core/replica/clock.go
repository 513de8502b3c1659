package replica

import (
	"sync"
	"time"
)

// A Clock is where a node reads the time.
type Clock struct {
	// Wall returns the wall-clock time. It may be wrong, and may jump. It is used only for the start of a shard's time, for
	// the length of an outage (clock_election.go), and for times that people see. Default: time.Now.
	Wall func() time.Time
	// Count returns a monotonic time that also counts while the machine is suspended. Default: the time since the
	// machine was started, if the system provides it.
	Count func() time.Duration
	// Boot identifies the start of Count. A later process with the same Boot continues the same count. Empty: no
	// other process does.
	Boot string
}

// OrSystem returns c, with the system's clocks for the ones that are not set.
func (c Clock) OrSystem() Clock {
	if c.Wall == nil {
		c.Wall = time.Now
	}
	if c.Count == nil {
		c.Count, c.Boot = sinceBoot, bootID()
	}
	return c
}

const (
	// clockDrift is the largest difference between the counters of two machines: 1 part in clockDrift. Time servers
	// adjust a counter by at most half of that.
	clockDrift = 1000
	// clockTolerance is how far a follower's clock may be ahead of what it hears from a new leader. Up to this, the
	// message was only slow.
	clockTolerance = time.Second
	// maxShardTime bounds a shard's time, in milliseconds. The state machines have the same limit.
	maxShardTime = 1 << 50
)

// A shardClock keeps the time of a shard. A leader chooses that time when it is elected, and then only counts, so the
// time never leaps within a term. The other replicas follow the newest term, even if their clocks must go back.
type shardClock struct {
	clock   Clock
	changed chan<- struct{} // gets a value when the clock should be saved

	mu         sync.Mutex // guards the fields below
	known      bool       // false until the shard has a time
	sure       bool       // whether it agrees with the leader of term; otherwise it may be far behind
	leads      bool       // whether this node is that leader
	term       uint64     // the newest term whose time this replica has seen
	zero       int64      // the shard's time when the counter was at 0, in microseconds
	observedAt int64      // counter value at the last comparison with another node's time, in microseconds
	saved      savedClock // what the previous process has left
}

func (c *shardClock) count() int64 { return c.clock.Count().Microseconds() }

// now returns the shard's time, in Unix milliseconds.
func (c *shardClock) now() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.nowLocked()
}

func (c *shardClock) nowLocked() int64 {
	if !c.known {
		return c.clock.Wall().UnixMilli()
	}
	return (c.zero + c.count()) / 1000
}

func (c *shardClock) newestTerm() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.term
}

// observe updates the clock from the time of a log entry. That is only a lower bound, because the entry may be old.
func (c *shardClock) observe(term uint64, ms int64) {
	c.mu.Lock()
	defer c.mu.Unlock()

	// A new leader first applies the entries of older terms, and the state machine's time cannot go back behind them.
	if c.leads {
		term = max(term, c.term)
	}
	c.observeLocked(term, ms)
}

// synchronize updates the clock from the current time of a term's leader, and marks it as sure.
func (c *shardClock) synchronize(term uint64, ms int64) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.observeLocked(term, ms) && !c.sure {
		c.sure = true
		c.notify()
	}
}

// observeLocked advances the clock to ms, a time that the leader of term has reached. It returns false, and changes nothing,
// if the time is invalid or the term is outdated.
func (c *shardClock) observeLocked(term uint64, ms int64) bool {
	if ms <= 0 || ms > maxShardTime || term < c.term {
		return false
	}
	count := c.count()
	observedZero := ms*1000 - count

	// The leader's counter may be slower than this node's. So a follower sets its clock back by the largest possible
	// drift since the last comparison. If that was too much, the last step below corrects it.
	if slack := (count - c.observedAt) / clockDrift; slack > 0 {
		if !c.leads {
			c.zero -= slack
		}
		c.observedAt = count
	}

	if term > c.term {
		c.term = term
		c.leads = false
		c.notify()

		// The new leader may have left out an outage that this node has counted.
		if c.zero-observedZero > clockTolerance.Microseconds() {
			c.zero = observedZero
			c.sure = false
		}
	}

	if !c.known || observedZero > c.zero {
		c.known = true
		c.zero = observedZero
	}
	return true
}

// lead starts a term of this node at the time ms.
func (c *shardClock) lead(term uint64, ms int64) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.observeLocked(term, ms) {
		c.sure = true
		c.leads = true
		c.notify()
	}
}

// follow ends this node's term.
func (c *shardClock) follow() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.leads = false
}

// leaderTime returns the shard's time, if this node has chosen it for a term.
func (c *shardClock) leaderTime(term uint64) (ms int64, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.nowLocked(), c.leads && c.term == term
}

// notify requests that the clock be saved. It never blocks.
func (c *shardClock) notify() {
	select {
	case c.changed <- struct{}{}:
	default:
	}
}

// Time returns the shard's time, in Unix milliseconds: the time that the leader would write into an entry now, or
// slightly less. After a reboot, sure is false until this node hears from a leader. The time may then be far behind.
func (s *Shard) Time() (ms int64, sure bool) {
	s.clock.mu.Lock()
	defer s.clock.mu.Unlock()
	return s.clock.nowLocked(), s.clock.sure
}
