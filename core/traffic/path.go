package traffic

import (
	"sync"
	"time"
)

// A Path is the requests for one shard to one node. The methods of a nil Path do nothing.
type Path struct {
	mu *sync.Mutex // the monitor's; guards the fields below

	pending      int
	waitingSince time.Time // zero: no request has failed or is pending since the last response
	lastFailure  time.Time
	unreachable  bool // a request could not be sent since the last response
}

// Answered ends a request that the node has responded to, even with a refusal. The wait for the other requests begins anew,
// because a leader that works through a queue is busy, but not unusable.
func (p *Path) Answered() {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()

	p.pending--
	p.unreachable = false
	p.waitingSince = time.Time{}
	if p.pending > 0 {
		p.waitingSince = time.Now()
	}
}

// Abandoned ends a request that has had no response. unreachable says that it could not even be sent.
func (p *Path) Abandoned(unreachable bool) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()

	p.pending--
	p.unreachable = p.unreachable || unreachable
	p.lastFailure = time.Now()
}
