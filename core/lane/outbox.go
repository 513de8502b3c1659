package lane

import (
	"sync"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// A response is sent back to a lane's edge: results, or the lane's reset.
type response struct {
	edge    uint64
	results *rpc.ProposalResults
	reset   *rpc.LaneReset
	cost    int // bytes to release after it was sent
}

// resetCost is the cost of an unsent reset, in bytes.
const resetCost = 64

// An outbox queues the responses of a stream for its single sender. The lanes' budget bounds it: the cost of a response
// is released after it was sent.
type outbox struct {
	mu        sync.Mutex // guards responses
	responses []response

	wake chan struct{} // capacity 1: responses is not empty
}

func newOutbox() *outbox { return &outbox{wake: make(chan struct{}, 1)} }

func (o *outbox) put(next response) {
	o.mu.Lock()
	if !o.mergeLocked(next) {
		o.responses = append(o.responses, next)
	}
	o.mu.Unlock()
	signal(o.wake)
}

// mergeLocked appends results to the last queued response, if they continue it.
func (o *outbox) mergeLocked(next response) bool {
	if len(o.responses) == 0 || next.results == nil {
		return false
	}
	last := &o.responses[len(o.responses)-1]
	r := last.results
	if r == nil {
		return false
	}

	sameLane := last.edge == next.edge && r.GetShard() == next.results.GetShard() && r.GetGeneration() == next.results.GetGeneration()
	consecutive := r.GetFirst()+uint64(len(r.GetResults())) == next.results.GetFirst()
	fits := len(r.GetResults())+len(next.results.GetResults()) <= maxProposalCommands
	if !sameLane || !consecutive || !fits {
		return false
	}

	r.Results = append(r.Results, next.results.GetResults()...)
	r.Shares = append(r.Shares, next.results.GetShares()...)
	r.TimeMs = next.results.GetTimeMs()
	last.cost += next.cost
	return true
}

// take returns the queued responses in order, and reuses the given slice for the next ones.
func (o *outbox) take(empty []response) []response {
	o.mu.Lock()
	defer o.mu.Unlock()
	taken := o.responses
	o.responses = empty[:0]
	return taken
}

// signal wakes the goroutine that waits on c, which has capacity 1. It never blocks.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
