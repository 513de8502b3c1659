package client

import "sync"

// queueBytes is how much may wait for the callbacks before the client stops reading, in
// bytes: several of the largest server frames.
const queueBytes = 4 << 20

// An event is one callback to be made: call, or the result of a publish.
type event struct {
	call    func()
	publish *publish
	cost    int // bytes of memory that it uses
}

// eventQueue passes events to the goroutine that runs all callbacks.
type eventQueue struct {
	mu     sync.Mutex // guards the fields below
	cond   sync.Cond
	events []event
	cost   int
	closed bool // new events are ignored; queued ones still run
}

func newEventQueue() *eventQueue {
	q := &eventQueue{}
	q.cond.L = &q.mu
	return q
}

func (q *eventQueue) push(e event) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return
	}

	q.events = append(q.events, e)
	q.cost += e.cost
	if len(q.events) == 1 {
		q.cond.Broadcast()
	}
}

// waitForSpace blocks while more than queueBytes wait for the callbacks.
func (q *eventQueue) waitForSpace() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for q.cost > queueBytes && !q.closed {
		q.cond.Wait()
	}
}

func (q *eventQueue) full() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.cost > queueBytes
}

func (q *eventQueue) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	q.cond.Broadcast()
}

// run runs the callbacks until the queue is closed and empty.
func (q *eventQueue) run() {
	var batch []event
	q.mu.Lock()
	defer q.mu.Unlock()
	for {
		for len(q.events) == 0 && !q.closed {
			q.cond.Wait()
		}
		if len(q.events) == 0 {
			return
		}

		// Swap the two buffers, and run the callbacks without the lock.
		batch, q.events = q.events, batch[:0]
		q.mu.Unlock()

		for i, e := range batch {
			if e.publish != nil {
				e.publish.callback(e.publish.ack, e.publish.err)
			} else {
				e.call()
			}
			batch[i] = event{}
			if e.cost > 0 {
				q.release(e.cost)
			}
		}
		q.mu.Lock()
	}
}

func (q *eventQueue) release(cost int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	previousCost := q.cost
	q.cost -= cost
	if previousCost > queueBytes && q.cost <= queueBytes {
		q.cond.Broadcast()
	}
}
