package lane

import (
	"sync"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// An answer is sent back to a lane's edge: results, or the lane's reset.
type answer struct {
	edge    uint64
	results *rpc.ProposalResults
	reset   *rpc.LaneReset
	cost    int // bytes to release after it was sent
}

// resetCost is the cost of an unsent reset, in bytes.
const resetCost = 64

// An outbox queues the answers of a stream for its single sender. The lanes' budget bounds it: the cost of an answer
// is released after it was sent.
type outbox struct {
	mu      sync.Mutex // guards answers
	answers []answer

	wake chan struct{} // capacity 1: answers is not empty
}

func newOutbox() *outbox { return &outbox{wake: make(chan struct{}, 1)} }

func (o *outbox) put(a answer) {
	o.mu.Lock()
	if !o.mergeLocked(a) {
		o.answers = append(o.answers, a)
	}
	o.mu.Unlock()
	signal(o.wake)
}

// mergeLocked appends results to the last queued answer, if they continue it.
func (o *outbox) mergeLocked(a answer) bool {
	if len(o.answers) == 0 || a.results == nil {
		return false
	}
	last := &o.answers[len(o.answers)-1]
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

// take returns the queued answers in order, and reuses the given slice for the next ones.
func (o *outbox) take(empty []answer) []answer {
	o.mu.Lock()
	defer o.mu.Unlock()
	taken := o.answers
	o.answers = empty[:0]
	return taken
}

// signal wakes the goroutine that waits on c, which has capacity 1. It never blocks.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
