package events

import (
	"context"
	"sync"
	"time"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// eventQueue is one queue of a shard.
type eventQueue struct{ shard, queue uint32 }

// A round is the deliveries to a webhook between two replays. Within it, cursors only move forward.
type round struct {
	webhook string
	replays uint64
}

// eventReaders tracks the streams that read events on this node, one for each webhook and queue, and how far webhooks
// have received their queues.
type eventReaders struct {
	mu       sync.Mutex // guards the fields below, and unackedSince of every reader
	active   map[eventQueue]map[string]*eventReader
	received map[eventQueue]map[round]uint64 // removed when the shard's log has it
	logged   map[uint32]time.Time            // by shard: when cursors were last written to its log
}

// An eventReader is one admitted stream.
type eventReader struct {
	wake    chan struct{} // capacity 1: there may be new events
	erased  chan struct{} // capacity 1: events that were read may have text that is now erased
	evicted chan struct{} // closed when this stream must end, usually because another one replaces it
	ended   chan struct{} // closed when this one has ended

	unackedSince time.Time // when the wait for an acknowledgement began; zero if none is awaited
}

func newEventReaders() *eventReaders {
	return &eventReaders{
		active: map[eventQueue]map[string]*eventReader{}, received: map[eventQueue]map[round]uint64{}, logged: map[uint32]time.Time{},
	}
}

// admit waits until no other stream reads the queue for this webhook. It replaces a stream that has left its events
// unacknowledged for takeOverAfter. It returns no reader and no error when leaderChanged is closed.
func (e *eventReaders) admit(ctx context.Context, at eventQueue, webhook string, leaderChanged <-chan struct{}) (*eventReader, error) {
	for {
		r, other, wait := e.tryAdmit(at, webhook, time.Now())
		if r != nil {
			return r, nil
		}
		select {
		case <-other.ended:
		case <-time.After(wait):
		case <-leaderChanged:
			return nil, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// tryAdmit returns a new reader, or the current one and when to try again.
func (e *eventReaders) tryAdmit(at eventQueue, webhook string, now time.Time) (r, other *eventReader, wait time.Duration) {
	e.mu.Lock()
	defer e.mu.Unlock()

	other = e.active[at][webhook]
	if other != nil {
		wait = takeOverAfter
		if !other.unackedSince.IsZero() {
			wait -= now.Sub(other.unackedSince)
		}
		if wait > 0 {
			return nil, other, wait
		}
		close(other.evicted)
	}

	r = &eventReader{wake: make(chan struct{}, 1), erased: make(chan struct{}, 1), evicted: make(chan struct{}), ended: make(chan struct{})}
	if e.active[at] == nil {
		e.active[at] = map[string]*eventReader{}
	}
	e.active[at][webhook] = r
	return r, nil, 0
}

// leave removes a reader. It may have been replaced before.
func (e *eventReaders) leave(at eventQueue, webhook string, r *eventReader) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.active[at][webhook] == r {
		delete(e.active[at], webhook)
	}
	close(r.ended)
}

// setUnacked records whether a reader has sent events that are not acknowledged. Every call restarts the timeout.
func (e *eventReaders) setUnacked(r *eventReader, unacked bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	r.unackedSince = time.Time{}
	if unacked {
		r.unackedSince = time.Now()
	}
}

// notify wakes the readers of some queues: bit i of added and erased is queue i. It is called by the shard's apply goroutine.
func (e *eventReaders) notify(shard uint32, added, erased uint16) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for q := range uint32(rpc.EventQueues) {
		if (added|erased)&(1<<q) == 0 {
			continue
		}
		for _, r := range e.active[eventQueue{shard, q}] {
			if erased&(1<<q) != 0 {
				signal(r.erased)
			}
			signal(r.wake)
		}
	}
}

// evict ends the streams of a shard. Their unacknowledged events are then read again.
func (e *eventReaders) evict(shard uint32) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for q := range uint32(rpc.EventQueues) {
		readers := e.active[eventQueue{shard, q}]
		for _, r := range readers {
			close(r.evicted)
		}
		clear(readers)
	}
}

// receive notes that a webhook has received a queue up to a cursor.
func (e *eventReaders) receive(at eventQueue, r round, cursor uint64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.received[at] == nil {
		e.received[at] = map[round]uint64{}
	}
	e.received[at][r] = max(e.received[at][r], cursor)
}

func (e *eventReaders) cursor(at eventQueue, r round) uint64 {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.received[at][r]
}

// cursors returns how far a webhook has received a shard's queues in a round, where the log may not have that yet.
func (e *eventReaders) cursors(shard uint32, r round) (cursors []*rpc.EventsCursor) {
	for q := range uint32(rpc.EventQueues) {
		if cursor := e.cursor(eventQueue{shard, q}, r); cursor != 0 {
			cursors = append(cursors, &rpc.EventsCursor{Webhook: r.webhook, Queue: q, Cursor: cursor, Replays: r.replays})
		}
	}
	return cursors
}

// unlogged returns the cursors of a shard that its log does not have yet, at most once in cursorsEvery. stored returns the
// cursor that the log has. The cursors that the log has caught up with are removed from memory.
func (e *eventReaders) unlogged(shard uint32, stored func(r round, queue uint32) uint64) (cursors []*rpc.EventsCursor) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if now := time.Now(); now.Sub(e.logged[shard]) < cursorsEvery {
		return nil
	}

	for q := range uint32(rpc.EventQueues) {
		received := e.received[eventQueue{shard, q}]
		for r, cursor := range received {
			if cursor <= stored(r, q) {
				delete(received, r)
				continue
			}
			cursors = append(cursors, &rpc.EventsCursor{Webhook: r.webhook, Queue: q, Cursor: cursor, Replays: r.replays})
		}
	}

	if len(cursors) > 0 {
		e.logged[shard] = time.Now()
	}
	return cursors
}

// removeShard drops the cursors of a shard that this node no longer leads. Some events are sent again by the next leader.
func (e *eventReaders) removeShard(shard uint32) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for q := range uint32(rpc.EventQueues) {
		delete(e.received, eventQueue{shard, q})
	}
}

// signal wakes the goroutine that waits on c, which has capacity 1. It never blocks.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
