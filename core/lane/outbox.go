package lane

import (
	"sync"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// A response is sent back to a lane's edge: results, or the lane's reset.
type respond struct {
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
	responses []respond

	wake chan struct{} // capacity 1: responses is not empty
}

func newOutbox() *outbox { return &outbox{wake: make(chan struct{}, 1)} }

func (o *outbox) put(a respond) {
	o.mu.Lock()
	if !o.mergeLocked(a) {
		o.responses = append(o.responses, a)
	}
	o.mu.Unlock()
	signal(o.wake)
}

// mergeLocked appends results to the last queued response, if they continue it.
func (o *outbox) mergeLocked(a respond) bool {
	if len(o.responses) == 0 || a.results == nil {
		return false
	}
	last := &o.responses[len(o.responses)-1]
	r := last.results
	if r == nil || last.edge != a.edge || r.GetShard() != a.results.GetShard() ||
		r.GetGeneration() != a.results.GetGeneration() ||
		r.GetFirst()+uint64(len(r.GetResults())) != a.results.GetFirst() ||
		len(r.GetResults())+len(a.results.GetResults()) > maxProposalCommands {
		return false
	}
	r.Results = append(r.Results, a.results.GetResults()...)
	r.TimeMs = a.results.GetTimeMs()
	last.cost += a.cost
	return true
}

// take returns the queued responses in order, and reuses the given slice for the next ones.
func (o *outbox) take(empty []respond) []respond {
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
