package upstream

import (
	"sync"
	"time"
)

// With several placements, one shard may be out of reach while the others work. Requests that wait for it would use up
// the edge's limits for reads and for calls of the server API. So they are refused once the shard has stopped
// responding.

// shardReadTimeout is how long a shard may leave all reads unanswered before only one at a time is sent to it.
const shardReadTimeout = time.Second

// spread reports whether the shards may stand on different nodes.
func (c *Client) spread() bool {
	state := c.state.Load()
	return len(state.GetPlacements()) > 1 || state.GetRoutes() != nil
}

// shardReads counts the reads that wait for each shard.
type shardReads struct {
	mu sync.Mutex // guards the field below
	by map[readQueue]*waitingReads
}

// Reads of tracks are counted separately, because they can be slow on a healthy shard.
type readQueue struct {
	shard  uint32
	tracks bool
}

type waitingReads struct {
	running int
	since   time.Time // the last response, or the first read after it; zero: none is awaited
}

// beginRead admits a read of a room. The caller calls end with the outcome, unless there is an error.
func (c *Client) beginRead(room string, track bool) (end func(responded bool), _ error) {
	if room == "" || !c.spread() {
		return func(bool) {}, nil
	}

	shard, _ := c.shard(room)
	queue := readQueue{shard, track}
	timeout := shardReadTimeout
	if track {
		timeout = readTimeout
	}

	r := &c.reads
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.by == nil {
		r.by = map[readQueue]*waitingReads{}
	}
	waiting := r.by[queue]
	if waiting == nil {
		waiting = &waitingReads{}
		r.by[queue] = waiting
	}

	// A silent shard gets one read at a time, which finds out when it is back.
	if waiting.since.IsZero() {
		waiting.since = time.Now()
	} else if waiting.running > 0 && time.Since(waiting.since) >= timeout {
		return nil, unavailable()
	}
	waiting.running++

	return func(responded bool) {
		r.mu.Lock()
		defer r.mu.Unlock()
		waiting.running--
		if responded && waiting.running == 0 {
			waiting.since = time.Time{}
		} else if responded {
			waiting.since = time.Now()
		}
	}, nil
}
