package overload

import "time"

// weights are the shares of CPU time that the classes get while all of them have work. With strict
// priorities, one flood of chat would keep every new viewer out.
var weights = [numClasses]int64{Moderation: 512, Site: 128, Chat: 32, Arrival: 8, Bulk: 1}

const (
	// lightFactor multiplies the weight of a class's queues for light flows.
	lightFactor = 4
	// maxWeight is the highest weight of any queue: that of the light flows of Moderation.
	maxWeight = 512 * lightFactor
)

// A queueID names one of the five queues of a class. The light queue is for connections that send little, the request
// queue for single requests, and the heavy queue for connections that flood, so that these delay only each other. The
// command queue is for light connections' commands without a room, such as pings. Rooms take turns within a queue, so
// in the light queue the commands of all clients together would get only the share of one room. The write queue is
// for deliveries that a Pacer delays.
type queueID uint8

const queuesPerClass = 5

func lightQueue(c Class) queueID   { return queueID(queuesPerClass * c) }
func commandQueue(c Class) queueID { return lightQueue(c) + 1 }
func requestQueue(c Class) queueID { return lightQueue(c) + 2 }
func heavyQueue(c Class) queueID   { return lightQueue(c) + 3 }
func writeQueue(c Class) queueID   { return lightQueue(c) + 4 }

func (id queueID) weight() int64 {
	class := Class(id / queuesPerClass)
	if id == lightQueue(class) || id == commandQueue(class) {
		return lightFactor * weights[class]
	}
	return weights[class]
}

// A slot is a request to the scheduler for an amount of CPU time.
type slot struct {
	queue     queueID
	room      string
	cost      time.Duration
	continues bool // it finishes the work of the flow's last slot, so it goes first
}

// A waiter is work that waits for its slot.
type waiter struct {
	slot
	since    time.Time
	admitted chan struct{}
	position Position
}

// queues choose the next waiter by start-time fair queueing (Goyal, Vin and Cheng, 1996).
type queues [queuesPerClass * numClasses]struct {
	waiters RoundRobin[*waiter]
	debt    int64 // weighted cost by which the queue is ahead of its share; >= 0
}

func (q *queues) push(w *waiter) {
	waiters := &q[w.queue].waiters
	w.position = waiters.Push(w.room, w)
	if w.continues {
		w.since = waiters.Peek().since // the delay of a queue is read from its first waiter, and must not drop
		waiters.MoveToFront(w.position)
	}
}

// remove reports whether w was still waiting.
func (q *queues) remove(w *waiter) bool { return q[w.queue].waiters.Remove(w.position) }

// front returns the next waiter of a queue, or nil.
func (q *queues) front(id queueID) *waiter { return q[id].waiters.Peek() }

// next returns the waiter that gets the next slot, or nil.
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
	q[w.queue].waiters.Pop()

	// Debts are relative to the queue that was served last, so they stay small.
	paid := q[w.queue].debt
	for id := range q {
		q[id].debt = max(q[id].debt-paid, 0)
	}
	q[w.queue].debt = int64(w.cost) * maxWeight / w.queue.weight()
	return w
}
