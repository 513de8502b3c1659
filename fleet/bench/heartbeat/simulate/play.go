package simulate

import (
	"container/heap"
	"time"
)

// An actor is one connection of a client, in virtual time.
type actor struct {
	rule  rule
	tally *tally
	side  bool // the connection only tests silences

	from    time.Duration // when the connection last carried a packet
	silence silence       // the silence that started then
	place   int           // index in the queue
}

func (a *actor) ends() time.Duration { return a.from + a.silence.total }

// queue orders actors by the time of their next event.
type queue []*actor

func (q queue) Len() int           { return len(q) }
func (q queue) Less(i, j int) bool { return q[i].ends() < q[j].ends() }
func (q queue) Swap(i, j int) {
	q[i], q[j] = q[j], q[i]
	q[i].place, q[j].place = i, j
}

func (q *queue) Push(x any) {
	a := x.(*actor) //nolint:forcetypeassert // heap.Push is only called below
	a.place = len(*q)
	*q = append(*q, a)
}

func (q *queue) Pop() any {
	last := (*q)[len(*q)-1]
	*q = (*q)[:len(*q)-1]
	return last
}

// begin adds an actor at the time 0.
func (q *queue) begin(a *actor) {
	a.silence = a.rule.idle(0)
	heap.Push(q, a)
}

// hurry makes the server send its next heartbeat earlier than planned.
func (q *queue) hurry(a *actor, at time.Duration) {
	l, ok := a.rule.(*learnt)
	if length := at - a.from; ok && l.joined && length > 0 && length < a.silence.length {
		a.silence = l.net.serverBeats(a.from, length, l.tracker.Repeat(), l.watchdog)
		heap.Fix(q, a.place)
	}
}

// play advances the time to until.
func (q *queue) play(until time.Duration) {
	for len(*q) > 0 {
		a := (*q)[0]
		now := a.ends()
		if now > until {
			return
		}

		a.tally.count(a, now)
		a.rule.finishSilence(now, a.silence)
		a.from = now
		a.silence = a.rule.idle(now)
		heap.Fix(q, 0)
	}
}
