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

// deadlines holds publishes in the order of their deadlines. Finished ones stay in it
// until they are skipped or swept out.
type deadlines struct {
	list []*publish
	head int
}

// sweepSlack is how many more finished publishes are tolerated, so that a short list is not swept all the time.
const sweepSlack = 64

// add appends p. It removes the finished publishes when they outnumber the pending ones.
func (d *deadlines) add(p *publish, pending int) {
	if len(d.list) >= 2*pending+sweepSlack {
		kept := d.list[:0]
		for _, queued := range d.list[d.head:] {
			if !queued.done {
				kept = append(kept, queued)
			}
		}
		clear(d.list[len(kept):])
		d.list = kept
		d.head = 0
	}

	d.list = append(d.list, p)
}

// first returns the earliest deadline, or zero if there is none.
func (d *deadlines) first() time.Time {
	for ; d.head < len(d.list); d.head++ {
		if p := d.list[d.head]; !p.done {
			return p.deadline
		}
		d.list[d.head] = nil
	}

	d.list = d.list[:0]
	d.head = 0
	return time.Time{}
}

// expired returns the oldest pending publish if its deadline has passed, and else nil.
func (d *deadlines) expired(now time.Time) *publish {
	if at := d.first(); at.IsZero() || at.After(now) {
		return nil
	}
	return d.list[d.head]
}
