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

// shardReads counts the reads that wait for each shard.
type shardReads struct {
	mu sync.Mutex // guards the field below
	by map[readQueue]*waitingReads
}

// A readQueue identifies the reads that are counted together. Reads of tracks are counted separately, because they
// can be slow on a healthy shard.
type readQueue struct {
	shard  uint32
	tracks bool
}

type waitingReads struct {
	running int
	// since is when the shard's current silence began: at its last response or, if no read was running then, at the
	// start of the next read. A failed read does not reset it. It is zero if no response is awaited.
	since time.Time
}

// beginRead admits a read of a room, or returns an error if the room's shard is silent. When an admitted read has
// finished, the caller must call the returned function.
func (r *reader) beginRead(room string, isTrack bool) (end func(responded bool), _ error) {
	if room == "" || !r.core.shardsMayBeSpread() {
		return func(bool) {}, nil
	}

	shard, _ := r.core.shard(room)
	queue := readQueue{shard, isTrack}
	timeout := shardReadTimeout
	if isTrack {
		timeout = readTimeout
	}

	reads := &r.reads
	reads.mu.Lock()
	defer reads.mu.Unlock()

	if reads.by == nil {
		reads.by = map[readQueue]*waitingReads{}
	}
	waiting := reads.by[queue]
	if waiting == nil {
		waiting = &waitingReads{}
		reads.by[queue] = waiting
	}

	// A silent shard gets one read at a time, which finds out when it is back.
	if waiting.since.IsZero() {
		waiting.since = time.Now()
	} else if waiting.running > 0 && time.Since(waiting.since) >= timeout {
		return nil, unavailable()
	}
	waiting.running++

	return func(responded bool) {
		reads.mu.Lock()
		defer reads.mu.Unlock()
		waiting.running--
		if responded && waiting.running == 0 {
			waiting.since = time.Time{}
		} else if responded {
			waiting.since = time.Now()
		}
	}, nil
}
