package overload

import (
	"container/list"
	"time"
)

// weights are the shares of CPU time that the classes get while all of them have work. With strict
// priorities, one flood of chat would keep every new viewer out.
var weights = [numClasses]int64{Moderation: 256, Site: 64, Chat: 16, Arrival: 4, Bulk: 1}

const (
	// lightFactor multiplies the weight of a class's light queue.
	lightFactor = 4
	// maxWeight is that of the first queue.
	maxWeight = 256 * lightFactor
)

// A queueID names a queue. Each class has three, so that neither a connection that sends little nor a
// single request waits behind the connections that flood.
type queueID uint8

const queuesPerClass = 3

func lightQueue(c Class) queueID   { return queueID(queuesPerClass * c) }
func requestQueue(c Class) queueID { return lightQueue(c) + 1 }
func heavyQueue(c Class) queueID   { return lightQueue(c) + 2 }

func (id queueID) weight() int64 {
	class := Class(id / queuesPerClass)
	if id == lightQueue(class) {
		return lightFactor * weights[class]
	}
	return weights[class]
}

// A waiter is work that waits for its turn.
type waiter struct {
	queue    queueID
	cost     time.Duration
	since    time.Time
	admitted chan struct{}
	element  *list.Element // nil: not in its queue
}

// queues choose the next waiter by start-time fair queueing (Goyal, Vin and Cheng, 1996).
type queues [queuesPerClass * numClasses]struct {
	waiters list.List
	debt    int64 // weighted cost by which the queue is ahead of its share; >= 0
}

func (q *queues) push(w *waiter) { w.element = q[w.queue].waiters.PushBack(w) }

// remove reports whether w was still waiting.
func (q *queues) remove(w *waiter) bool {
	if w.element == nil {
		return false
	}
	q[w.queue].waiters.Remove(w.element)
	w.element = nil
	return true
}

// front returns the oldest waiter of a queue, or nil.
func (q *queues) front(id queueID) *waiter {
	if e := q[id].waiters.Front(); e != nil {
		return e.Value.(*waiter)
	}
	return nil
}

// next returns the waiter whose turn it is, or nil.
func (q *queues) next() (next *waiter) {
	for id := range queueID(len(q)) {
		if w := q.front(id); w != nil && (next == nil || q[id].debt < q[next.queue].debt) {
			next = w
		}
	}
	return next
}

// pop removes the next waiter, and charges its queue. It returns nil if nothing waits.
func (q *queues) pop() *waiter {
	w := q.next()
	if w == nil {
		return nil
	}
	q.remove(w)
	paid := q[w.queue].debt
	for id := range q {
		q[id].debt = max(q[id].debt-paid, 0)
	}
	q[w.queue].debt = int64(w.cost) * maxWeight / w.queue.weight()
	return w
}
