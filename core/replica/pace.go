package replica

import "time"

// A pacer decides whether small entries are kept paceEvery apart. Every entry costs the same syncs and
// messages, even a small one. So waiting helps when many senders publish independently of each other. It does not help
// in a quiet shard, or when the senders wait for their responses. The pacer checks whether recent waits collected more
// batches.
type pacer struct {
	credit int // how many more wasted waits are allowed; 0: entries are not paced
	rest   int // entries until the next attempt
}

// on reports whether entries are paced.
func (p *pacer) on() bool { return p.credit > 0 }

// overlap is called when a batch arrives while an entry is in flight. That starts an attempt.
func (p *pacer) overlap() {
	if p.credit == 0 && p.rest == 0 {
		p.credit = 1
	}
}

// proposed is called for each entry, with its number of batches, and the time since the last of them arrived.
func (p *pacer) proposed(batches int, silence time.Duration) {
	switch {
	case !p.on():
		p.rest = max(p.rest-1, 0)
	case batches >= paceBatches && silence < paceEvery/2:
		p.credit = min(p.credit+1, paceCredit)
	default:
		p.credit--
		p.rest = paceRest
	}
}
