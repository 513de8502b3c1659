package client

import (
	"time"
)

// expireLocked fails the publishes whose deadline has passed.
func (c *Client) expireLocked(now time.Time) {
	for {
		p := c.deadlines.expired(now)
		if p == nil {
			return
		}
		c.finishLocked(p, Ack{}, p.giveUp(ErrTimeout))
		p.queue.trim()
	}
}

// deadlines keeps publishes in the order of their deadlines. Finished ones stay in it
// until they are skipped or swept out.
type deadlines struct {
	list       []*publish
	frontIndex int
}

// sweepSlack is how many more finished publishes are tolerated, so that a short list is not swept all the time.
const sweepSlack = 64

// add appends p. It removes the finished publishes when they outnumber the pending ones.
func (d *deadlines) add(p *publish, pending int) {
	if len(d.list) >= 2*pending+sweepSlack {
		kept := d.list[:0]
		for _, queued := range d.list[d.frontIndex:] {
			if !queued.done {
				kept = append(kept, queued)
			}
		}
		clear(d.list[len(kept):])
		d.list = kept
		d.frontIndex = 0
	}

	d.list = append(d.list, p)
}

// first returns the earliest deadline, or zero if there is none.
func (d *deadlines) first() time.Time {
	for ; d.frontIndex < len(d.list); d.frontIndex++ {
		if p := d.list[d.frontIndex]; !p.done {
			return p.deadline
		}
		d.list[d.frontIndex] = nil
	}

	d.list = d.list[:0]
	d.frontIndex = 0
	return time.Time{}
}

// expired returns the oldest pending publish if its deadline has passed, and else nil.
func (d *deadlines) expired(now time.Time) *publish {
	if at := d.first(); at.IsZero() || at.After(now) {
		return nil
	}
	return d.list[d.frontIndex]
}
