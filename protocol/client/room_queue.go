package client

import (
	"time"

	"github.com/barrage-im/barrage/protocol"
)

// queueTurn is how many publishes one room queue sends before the next one's turn.
const queueTurn = 32

// maxHold bounds the growing wait after temporary refusals that name no wait.
const maxHold = 2 * time.Second

// A roomQueue holds the publishes to one room. queue[head:sent] was sent on the current
// connection, in ascending order; the rest waits.
type roomQueue struct {
	room       string
	queue      []*publish
	head, sent int
	order      uint64    // order of the last publish on the current connection
	hold       time.Time // nothing is sent before this time
	refusals   int       // temporary refusals in a row
	open       int       // attempts on the current connection without an answer
	window     int       // limit for the field open; 0: the server's limit
	threshold  int       // window grows fast below this value and slowly above it
	grown      int       // acknowledgements since window last grew
	listed     bool      // in Client.sendable
}

func (c *Client) listLocked(ln *roomQueue) {
	if !ln.listed && ln.sent < len(ln.queue) && ln.hold.IsZero() && !ln.full() {
		ln.listed = true
		c.sendable = append(c.sendable, ln)
	}
}

// pumpLocked encodes the publishes that may be sent now. At the end of a move it sends
// nothing, because publishes of one room must never be on two connections at once.
func (c *Client) pumpLocked() {
	l := c.current
	if l == nil || c.draining || len(c.sendable) == 0 {
		return
	}
	now := time.Now()
	for len(c.sendable) > 0 && l.inFlight < l.info.Limits.Outstanding && len(l.out) < outBytes {
		ln := c.sendable[0]
		c.sendable = c.sendable[1:]
		ln.listed = false
		if !ln.hold.IsZero() {
			continue
		}
		for range queueTurn {
			if ln.sent == len(ln.queue) || l.inFlight >= l.info.Limits.Outstanding || ln.full() {
				break
			}
			p := ln.queue[ln.sent]
			ln.sent++
			if !p.done {
				c.sendPublishLocked(l, p, now)
			}
		}
		c.listLocked(ln)
	}
	if len(l.out) > 0 {
		l.flush()
	}
}

func (c *Client) sendPublishLocked(l *connection, p *publish, now time.Time) {
	ln := p.queue
	left := max(p.deadline.Sub(now).Milliseconds(), 1)
	out := l.codec.appendPublish(l.out, l.lastID+1, ln.room, &p.msg, ln.order+1, uint32(left))
	if size := len(out) - len(l.out); size > l.frameBytes() {
		// JSON may encode one byte as six. A server would close the connection for a
		// frame above its limit.
		c.finishLocked(p, Ack{}, p.verdict(protocol.Errorf(protocol.TooLarge, "encoded, the message takes %d bytes; the limit is %d", size, l.frameBytes())))
		return
	}
	l.out = out
	l.lastID++
	ln.order++
	p.id, p.order = l.lastID, ln.order
	p.open++
	ln.open++
	l.inFlight++
	c.expectLocked(l, p.id, answer{publish: p, order: p.order}, now)
}

// refusedLocked handles a temporary refusal of the publish with this order. The server
// also refuses all later ones, so they become unsent and are numbered again from order.
func (c *Client) refusedLocked(ln *roomQueue, order uint64, e *protocol.Error) {
	first := ln.sent
	for first > ln.head && (ln.queue[first-1].order >= order || ln.queue[first-1].order == 0) {
		first--
		ln.queue[first].order = 0
	}
	ln.sent, ln.order = first, order-1
	ln.narrow()

	if ln.hold.IsZero() {
		c.paused = append(c.paused, ln)
	}
	ln.hold = time.Now().Add(c.retryWait(e, ln.refusals))
	ln.refusals++
	c.wake()
}

func (c *Client) resumeLocked(now time.Time) {
	kept := c.paused[:0]
	for _, ln := range c.paused {
		if ln.hold.After(now) {
			kept = append(kept, ln)
			continue
		}
		ln.hold = time.Time{}
		c.listLocked(ln)
	}
	clear(c.paused[len(kept):])
	c.paused = kept
	c.pumpLocked()
}

// unsendLocked marks the publishes on l as unsent after l has ended, because their
// answers are lost.
func (c *Client) unsendLocked(l *connection) {
	for _, a := range l.answers {
		if p := a.publish; p != nil {
			p.lost, p.open = true, 0
		}
	}
	l.inFlight = 0
	for name, ln := range c.roomQueues {
		for _, p := range ln.queue[ln.head:ln.sent] {
			p.order = 0
		}
		ln.sent, ln.order, ln.open = ln.head, 0, 0
		ln.trim()
		if len(ln.queue) == 0 && ln.hold.IsZero() {
			delete(c.roomQueues, name)
		}
	}
}

// After a temporary refusal the server refuses all later publishes too. A queue that is
// slowed down by a rate limit would therefore send all its publishes again and again. So
// it restarts with one publish at a time, and the window grows with every
// acknowledgement: fast up to half of its size at the refusal, then by one per round, as
// in TCP.

func (ln *roomQueue) full() bool { return ln.window > 0 && ln.open >= ln.window }

func (ln *roomQueue) narrow() {
	reached := ln.window
	if reached == 0 {
		reached = max(ln.open, 1)
	}
	ln.window, ln.threshold, ln.grown = 1, max(reached/2, 1), 0
}

func (ln *roomQueue) widen() {
	if ln.window == 0 {
		return
	}
	if ln.grown++; ln.window < ln.threshold || ln.grown >= ln.window {
		ln.window++
		ln.grown = 0
	}
	if ln.window > protocol.MaxOutstanding {
		ln.window = 0
	}
}

// restartQueuesLocked lists the room queues with unsent publishes after a change of
// connections.
func (c *Client) restartQueuesLocked() {
	for _, ln := range c.roomQueues {
		c.listLocked(ln)
	}
}

// trim removes publishes from the head of the queue if they are finished and await no
// answer.
func (ln *roomQueue) trim() {
	for ln.head < len(ln.queue) && ln.queue[ln.head].done && ln.queue[ln.head].open == 0 {
		ln.queue[ln.head] = nil
		ln.head++
	}
	ln.sent = max(ln.sent, ln.head)
	switch {
	case ln.head == len(ln.queue):
		ln.queue, ln.head, ln.sent = ln.queue[:0], 0, 0
	case ln.head > 64 && ln.head > len(ln.queue)/2:
		n := copy(ln.queue, ln.queue[ln.head:])
		clear(ln.queue[n:])
		ln.queue, ln.sent, ln.head = ln.queue[:n], ln.sent-ln.head, 0
	}
}
