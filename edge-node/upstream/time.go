package upstream

import (
	"sync"
	"time"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// maxResponseTime bounds how old a response can be when it arrives, because the edge leaves
// a core node that sends no response for silenceLimit.
const maxResponseTime = 2 * silenceLimit

// maxDrift bounds how far two steady clocks can drift apart: 1 part in maxDrift. Each
// clock may be sped up or slowed down by 1 in 2000 to follow a time service.
const maxDrift = 1000

// A shardTime is an edge's estimate of a shard's time: the last time that core sent, plus
// the time since then. It is a little behind the real one, by the time that the response
// took to arrive. Therefore core never stores a publish after its deadline. It may refuse
// one if the response would have arrived after the deadline.
type shardTime struct {
	ms    int64     // the shard's time that core sent, in milliseconds; 0: not known yet
	heard time.Time // when that value arrived, on this edge's clock
	// outdated is set by a new link, and makes follow discard the estimate. If all core nodes were down, the shard's
	// time may have stood still while the estimate ran on.
	outdated bool
}

func (t *shardTime) known() bool { return t.ms != 0 }

// at converts a time of this edge to the shard's time. While the shard's time is not
// known, it returns Unix milliseconds instead. Proposal.shard_time tells core which of the two it gets.
func (t *shardTime) at(when, now time.Time) int64 {
	if t.ms == 0 {
		return now.UnixMilli() + when.Sub(now).Milliseconds()
	}
	return t.ms + when.Sub(t.heard).Milliseconds()
}

// hear updates the estimate: the shard's time is ms or later. The response that took the
// shortest time gives the best estimate. Older estimates are reduced by the possible
// drift, because this edge's clock may be the faster one.
func (t *shardTime) hear(ms int64, now time.Time) {
	if ms == 0 {
		return
	}

	drift := now.Sub(t.heard).Milliseconds() / maxDrift
	if !t.known() || ms > t.at(now, now)-drift {
		t.ms, t.heard = ms, now
	}
}

// follow updates the estimate with a time that core has just read. Unlike hear, it starts over if the shard's time has gone back.
func (t *shardTime) follow(ms int64, now time.Time) {
	if t.outdated || t.at(now, now)-ms > maxResponseTime.Milliseconds() {
		*t = shardTime{}
	}
	t.hear(ms, now)
}

// observe updates the estimate from the results of the shard's leader.
func (t *shardTime) observe(r *rpc.ProposalResults, now time.Time) {
	if ms := r.GetTimeMs(); ms != 0 {
		t.follow(ms, now)
		return
	}
	for _, res := range r.GetResults() { // older core nodes send the time in each result
		t.hear(res.GetTimeMs(), now)
	}
}

// welcome updates the estimate from a link's welcome; l may be nil.
func (t *shardTime) welcome(shard uint32, l *link) {
	if l == nil {
		return
	}

	t.outdated = true
	for _, s := range l.welcome.GetTimes() {
		if s.GetShard() == shard {
			t.hear(s.GetTimeMs(), l.welcomed)
		}
	}
}

// A controlClock is an edge's estimate of the control shard's time.
type controlClock struct {
	mu   sync.Mutex // guards time
	time shardTime
}

// welcome starts over, because the link may lead to a restored cluster.
func (c *controlClock) welcome(l *link) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.time = shardTime{}
	c.time.welcome(controlShard, l)
}

// set takes the time of a frame, which is 0 if it has none.
func (c *controlClock) set(ms int64, now time.Time) {
	if ms == 0 {
		return
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.time.follow(ms, now)
}

// ControlTime returns the time that the control state's times refer to, in Unix
// milliseconds.
func (c *Client) ControlTime() int64 {
	c.control.mu.Lock()
	defer c.control.mu.Unlock()

	now := time.Now()
	return c.control.time.at(now, now)
}
