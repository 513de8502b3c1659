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
	// time may have been paused while the estimate ran on.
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

// shardClocks has an edge's estimates of all shards' times. A lane has its own, which it uses under its own lock.
type shardClocks struct {
	mu    sync.Mutex // guards times
	times map[uint32]shardTime
}

// welcome starts over, because the link may lead to a restored cluster.
func (c *shardClocks) welcome(l *link) {
	times := map[uint32]shardTime{}
	for _, sent := range l.welcome.GetTimes() {
		times[sent.GetShard()] = shardTime{ms: sent.GetTimeMs(), heard: l.welcomed, outdated: true}
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.times = times
}

// set takes the time of a frame, which is 0 if it has none.
func (c *shardClocks) set(shard uint32, ms int64, now time.Time) {
	if ms == 0 {
		return
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if c.times == nil {
		c.times = map[uint32]shardTime{}
	}
	estimate := c.times[shard]
	estimate.follow(ms, now)
	c.times[shard] = estimate
}

func (c *shardClocks) get(shard uint32) shardTime {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.times[shard]
}

// ControlTime returns the time that the control state's times refer to, in Unix
// milliseconds.
func (c *Client) ControlTime() int64 {
	now := time.Now()
	estimate := c.clocks.get(controlShard)
	return estimate.at(now, now)
}

// AgeOf returns how long ago a room's shard had a time, or 0 if the shard's time is not known. It depends on no
// machine's wall clock. It is too low by the shortest trip from the leader to this edge.
func (c *Client) AgeOf(room string, shardMS int64) time.Duration {
	shard, _ := rpc.ShardOf(c.State(), room)
	estimate := c.clocks.get(shard)
	if !estimate.known() {
		return 0
	}

	now := time.Now()
	return time.Duration(max(estimate.at(now, now)-shardMS, 0)) * time.Millisecond
}

// WithCurrentEnd returns a sanction of a room as its user must see it: see rpc.Sanction.WithCurrentEnd.
func (c *Client) WithCurrentEnd(room string, sanction *rpc.Sanction) *rpc.Sanction {
	if sanction.GetUntilMs() == 0 {
		return sanction
	}

	// The sanctions of patterns end by control's time.
	shard := uint32(controlShard)
	if sanction.GetRooms() == "" {
		shard, _ = rpc.ShardOf(c.State(), room)
	}

	estimate := c.clocks.get(shard)
	if !estimate.known() {
		return sanction
	}
	now := time.Now()
	return sanction.WithCurrentEnd(now.UnixMilli() - estimate.at(now, now))
}
