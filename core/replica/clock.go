package replica

import (
	"sync"
	"time"
)

// A Clock is where a node reads the time.
type Clock struct {
	// Day returns the time of day. It may be wrong, and may jump. It is used only for the start of a shard's time and
	// for times that people see. Default: time.Now.
	Day func() time.Time
	// Count returns a monotonic time that also counts while the machine is suspended. Default: the time since the
	// machine was started, if the system provides it.
	Count func() time.Duration
	// Boot identifies the start of Count. A later process with the same Boot continues the same count. Empty: no
	// other process does.
	Boot string
}

// OrSystem returns c, with the system's clocks for the ones that are not set.
func (c Clock) OrSystem() Clock {
	if c.Day == nil {
		c.Day = time.Now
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
	// leap is how far a leader's time may move at once without a special entry in the log. It is much shorter than
	// any lease.
	leap = time.Second
	// leapSpreads is how long edges may still use the time from before a leap. They learn the new one when they
	// renew their leases, at the latest.
	leapSpreads = time.Minute
	// maxShardTime bounds a shard's time, in milliseconds. The state machines have the same limit.
	maxShardTime = 1 << 50
)

// A shardClock keeps the time of a shard: the time in its log, plus what a counter has measured since. The leader
// writes its own time into each entry, and the other nodes follow it. When an entry is applied, some time has passed
// since it was written, so its time is a lower bound.
type shardClock struct {
	clock Clock

	mu       sync.Mutex // guards the fields below
	known    bool       // false until the shard has its first entry
	sure     bool       // whether the clock includes the time during which this node was down: see learn
	leads    bool       // whether this node sets the shard's time
	leapt    timeLeap   // the last time that it moved by more than leap while this node led
	zero     int64      // the shard's time when the counter was at 0, in microseconds
	observed int64      // counter value at the last comparison with another node's time, in microseconds
}

// A timeLeap is a step of a shard's time, in milliseconds. The zero value is none.
type timeLeap struct{ from, to int64 }

// recent reports whether commands may still have deadlines in the time from before the leap.
func (l timeLeap) recent(now int64) bool { return now < l.to+leapSpreads.Milliseconds() }

// convert returns a deadline in the time after the leap, so that its command has as much time left as before.
func (l timeLeap) convert(deadline int64) int64 {
	if l.from <= deadline && deadline < l.to {
		return deadline + l.to - l.from
	}
	return deadline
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
		return c.clock.Day().UnixMilli()
	}
	return (c.zero + c.count()) / 1000
}

// stamp returns the time for the next entry, and the last leap.
func (c *shardClock) stamp() (ms int64, leapt timeLeap) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.nowLocked(), c.leapt
}

// observe moves the clock forward if the shard's time is at least ms.
func (c *shardClock) observe(ms int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.observeLocked(ms)
}

func (c *shardClock) observeLocked(ms int64) {
	if ms <= 0 || ms > maxShardTime {
		return
	}
	count := c.count()
	zero := ms*1000 - count
	if slack := (count - c.observed) / clockDrift; slack > 0 {
		if !c.leads { // the leader's counter may be slower than this node's
			c.zero -= slack
		}
		c.observed = count
	}
	if !c.known || zero > c.zero {
		if c.known && c.leads && zero-c.zero > leap.Microseconds() {
			c.leapt = timeLeap{from: c.nowLocked(), to: ms}
		}
		c.known, c.zero = true, zero
	}
}

// learn is observe for a time that includes the downtime of this node. After it, the clock is sure.
func (c *shardClock) learn(ms int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.observeLocked(ms)
	c.sure = c.sure || c.known
}

// lead sets whether this node leads the shard and therefore sets its time.
func (c *shardClock) lead(leads bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.leads = leads
	if leads && !c.known { // the shard is new: its time begins
		c.observeLocked(c.clock.Day().UnixMilli())
		c.sure = true
	}
}

// Time returns the shard's time, in Unix milliseconds: the time that the leader would write into an entry now, or
// slightly less. sure is false while this node does not know for how long all nodes were down. Then the real time may
// be later.
func (s *Shard) Time() (ms int64, sure bool) {
	s.clock.mu.Lock()
	defer s.clock.mu.Unlock()
	return s.clock.nowLocked(), s.clock.sure
}

// LearnTime moves the shard's time forward to ms, if it is earlier. Use it only with a time from a node that is sure.
func (s *Shard) LearnTime(ms int64) { s.clock.learn(ms) }
