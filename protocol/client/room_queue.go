package client

import (
	"time"

	"github.com/barrage-im/barrage/protocol"
)

// publishesPerRound is how many publishes one room queue sends before the next queue may send.
const publishesPerRound = 32

// maxRetryWait bounds the backoff after temporary refusals that specify no delay.
const maxRetryWait = 2 * time.Second

// A roomQueue contains the publishes to one room. queue[head:sent] was sent on the current
// connection, in ascending order; the rest waits.
type roomQueue struct {
	room         string
	queue        []*publish
	head, sent   int
	order        uint64    // order of the last publish on the current connection
	backoffUntil time.Time // nothing is sent before this time
	refusals     int       // temporary refusals in a row
	openAttempts int       // attempts on the current connection without a response
	window       int       // limit for openAttempts; 0: the server's limit
	threshold    int       // window grows fast below this value and slowly above it
	grown        int       // acknowledgements since window last grew
	listed       bool      // in Client.sendable
}

// markSendableLocked adds rq to Client.sendable if it has publishes that may be sent now.
func (c *Client) markSendableLocked(rq *roomQueue) {
	if !rq.listed && rq.sent < len(rq.queue) && rq.backoffUntil.IsZero() && !rq.full() {
		rq.listed = true
		c.sendable = append(c.sendable, rq)
	}
}

// sendPublishesLocked encodes the publishes that may be sent now. At the end of a move it sends
// nothing, because publishes of one room must never be on two connections at once.
func (c *Client) sendPublishesLocked() {
	conn := c.current
	if conn == nil || c.draining || len(c.sendable) == 0 {
		return
	}

	now := time.Now()
	for len(c.sendable) > 0 && conn.inFlight < conn.info.Limits.Outstanding && len(conn.out) < outBytes {
		rq := c.sendable[0]
		c.sendable = c.sendable[1:]
		rq.listed = false
		if !rq.backoffUntil.IsZero() {
			continue
		}

		for range publishesPerRound {
			if rq.sent == len(rq.queue) || conn.inFlight >= conn.info.Limits.Outstanding || rq.full() {
				break
			}
			p := rq.queue[rq.sent]
			rq.sent++
			if !p.done {
				c.sendPublishLocked(conn, p, now)
			}
		}
		c.markSendableLocked(rq)
	}

	if len(conn.out) > 0 {
		conn.flush()
	}
}

func (c *Client) sendPublishLocked(conn *connection, p *publish, now time.Time) {
	if p.msg.ReplyTo != 0 {
		if err := protocol.CheckFeature(conn.features, protocol.FeatureReplyTo); err != nil {
			c.finishLocked(p, Ack{}, p.refusalError(err))
			return
		}
	}

	rq := p.queue
	timeoutMS := max(p.storeBy.Sub(now).Milliseconds(), 1)
	out := conn.codec.appendPublish(conn.out, conn.lastID+1, rq.room, &p.msg, rq.order+1, uint32(timeoutMS))
	if size := len(out) - len(conn.out); size > conn.frameBytes() {
		// JSON may encode one byte as six. A server would close the connection for a
		// frame above its limit.
		c.finishLocked(p, Ack{}, p.refusalError(protocol.Errorf(protocol.TooLarge, "the encoded message is %d bytes; the limit is %d", size, conn.frameBytes())))
		return
	}

	conn.out = out
	conn.lastID++
	rq.order++
	p.id = conn.lastID
	p.order = rq.order
	p.openAttempts++
	rq.openAttempts++
	conn.inFlight++
	c.expectLocked(conn, p.id, response{publish: p, order: p.order}, now)
}

// refusedLocked handles a temporary refusal of the publish with this order. The server
// also refuses all later ones, so they become unsent and are numbered again from order.
func (c *Client) refusedLocked(rq *roomQueue, order uint64, e *protocol.Error) {
	// Go backward to the refused publish. One with order 0 was skipped instead of sent, and does not end the search.
	first := rq.sent
	for first > rq.head && (rq.queue[first-1].order >= order || rq.queue[first-1].order == 0) {
		first--
		rq.queue[first].order = 0
	}
	rq.sent = first
	rq.order = order - 1
	rq.narrow()

	if rq.backoffUntil.IsZero() {
		c.backingOff = append(c.backingOff, rq)
	}
	rq.backoffUntil = time.Now().Add(c.retryWait(e, rq.refusals))
	rq.refusals++
	c.wake()
}

// resumeLocked lets the room queues whose backoff has ended send again.
func (c *Client) resumeLocked(now time.Time) {
	kept := c.backingOff[:0]
	for _, rq := range c.backingOff {
		if rq.backoffUntil.After(now) {
			kept = append(kept, rq)
			continue
		}
		rq.backoffUntil = time.Time{}
		c.markSendableLocked(rq)
	}

	clear(c.backingOff[len(kept):])
	c.backingOff = kept
	c.sendPublishesLocked()
}

// unsendLocked marks the publishes on conn as unsent after conn has ended, because their
// responses are lost.
func (c *Client) unsendLocked(conn *connection) {
	for _, awaited := range conn.responses {
		if p := awaited.publish; p != nil {
			p.outcomeUnknown = true
			p.openAttempts = 0
		}
	}
	conn.inFlight = 0

	for name, rq := range c.roomQueues {
		for _, p := range rq.queue[rq.head:rq.sent] {
			p.order = 0
		}
		rq.sent = rq.head
		rq.order = 0
		rq.openAttempts = 0
		rq.trim()
		if len(rq.queue) == 0 && rq.backoffUntil.IsZero() {
			delete(c.roomQueues, name)
		}
	}
}

// full reports whether the queue's window allows no further publish.
//
// After a temporary refusal the server refuses all later publishes too. A queue that is
// slowed down by a rate limit would therefore send all its publishes again and again. So
// it restarts with one publish at a time, and the window grows with every
// acknowledgement: fast up to half of its size at the refusal, then by one per round, as
// in TCP.
func (rq *roomQueue) full() bool { return rq.window > 0 && rq.openAttempts >= rq.window }

// narrow restarts the window at one publish, after a refusal.
func (rq *roomQueue) narrow() {
	sizeAtRefusal := rq.window
	if sizeAtRefusal == 0 {
		sizeAtRefusal = max(rq.openAttempts, 1)
	}
	rq.window = 1
	rq.threshold = max(sizeAtRefusal/2, 1)
	rq.grown = 0
}

// widen grows the window after an acknowledgement.
func (rq *roomQueue) widen() {
	if rq.window == 0 {
		return
	}

	rq.grown++
	if rq.window < rq.threshold || rq.grown >= rq.window {
		rq.window++
		rq.grown = 0
	}
	if rq.window > protocol.MaxOutstanding {
		rq.window = 0 // from now on, only the server's limit applies
	}
}

// restartQueuesLocked lists the room queues with unsent publishes after a change of
// connections.
func (c *Client) restartQueuesLocked() {
	for _, rq := range c.roomQueues {
		c.markSendableLocked(rq)
	}
}

// trim removes publishes from the head of the queue if they are finished and await no
// response.
func (rq *roomQueue) trim() {
	for rq.head < len(rq.queue) && rq.queue[rq.head].done && rq.queue[rq.head].openAttempts == 0 {
		rq.queue[rq.head] = nil
		rq.head++
	}
	rq.sent = max(rq.sent, rq.head)

	// Reuse the slice once all or most of it is free.
	switch {
	case rq.head == len(rq.queue):
		rq.queue = rq.queue[:0]
		rq.head = 0
		rq.sent = 0
	case rq.head > 64 && rq.head > len(rq.queue)/2:
		n := copy(rq.queue, rq.queue[rq.head:])
		clear(rq.queue[n:])
		rq.queue = rq.queue[:n]
		rq.sent = rq.sent - rq.head
		rq.head = 0
	}
}
