package overload

import (
	"time"

	"github.com/barrage-im/barrage/protocol/ops/steady"
)

// Asking the scheduler for every frame would cost too much. So a connection asks for a turn, which is an allowance
// of CPU time, and handles frames without waiting until that is used up.

const (
	// maxTurn is the longest turn that a flow gets for small pieces of work. It covers about a hundred publishes, whose
	// replies then share a write. A single piece that costs more gets a turn of its own.
	maxTurn = time.Millisecond
	// minTurn pays for waking the flow, a read and a write.
	minTurn = 32 * time.Microsecond
	// turnTTL is how long a flow may use the rest of a turn. Otherwise thousands of idle
	// connections could spend theirs at the same moment.
	turnTTL = 10 * time.Millisecond
	// A flow is light while it uses less than 1/lightShare of a CPU, in bursts of up to lightBurst.
	lightShare = 1000
	lightBurst = 500 * time.Microsecond
)

// A Flow is a source of many small pieces of work, such as a connection. The more it has used lately,
// the longer its turns are, and the longer it waits for them. One goroutine at a time may use it.
// Every connection has one, so it is small.
type Flow struct {
	turnAt int64 // steady.Nano: when its last turn began
	left   int32 // CPU time that is left of that turn, in nanoseconds
	used   int32 // CPU time that it has used recently, in nanoseconds; <= 2*maxTurn
}

// AdmitFlow blocks until a flow may do work of the given CPU cost, and returns how long it has waited. If that reaches
// the timeout, the work is not admitted. A timeout of 0 means none. The argument now is from steady.Nano.
func (m *Manager) AdmitFlow(f *Flow, from Source, cost, timeout time.Duration, now int64) (waited time.Duration) {
	if m == nil {
		return 0
	}
	t := f.charge(from, cost, now)
	if t.cost == 0 || m.cpu.take(t.cost) {
		return 0
	}

	var late chan struct{}
	if timeout > 0 {
		expired := make(chan struct{})
		defer time.AfterFunc(timeout, func() { close(expired) }).Stop()
		late = expired
	}
	m.cpu.wait(late, t)

	f.turnAt = steady.Nano(time.Now())
	waited = time.Duration(f.turnAt - now)
	if timeout > 0 && waited >= timeout {
		f.turnAt -= int64(2 * turnTTL) // the turn was not granted, so backdate it until it counts as expired
	}
	return waited
}

// charge returns the turn that the flow needs for work of this cost; a zero one if the last turn covers it.
func (f *Flow) charge(from Source, cost time.Duration, now int64) (t turn) {
	used, remaining := time.Duration(f.used), time.Duration(f.left)

	sinceLastTurn := time.Duration(now - f.turnAt)
	needsTurn := remaining < cost || sinceLastTurn > turnTTL
	if needsTurn {
		// Past use decays at the rate that a light flow is allowed.
		used = max(used-sinceLastTurn/lightShare, 0)
		// The turn grows with recent use, and always covers this work. A turn that continues the previous one goes to the
		// front of its queue.
		t = turn{queue: heavyQueue(from.Class), room: from.Room, cost: max(min(used, maxTurn), cost, minTurn), continues: cost > maxTurn && sinceLastTurn < turnTTL}
		if used <= lightBurst { // a light flow waits only once for the few frames that it has
			t.queue = lightQueue(from.Class)
			t.continues = sinceLastTurn < maxTurn
			if from.Room == "" {
				t.queue = commandQueue(from.Class)
			}
		}
		f.turnAt = now
		remaining = t.cost
	}

	f.left, f.used = int32(remaining-cost), int32(used)
	f.Use(cost)
	return t
}

// Use records work that the flow does without waiting. Its next turns pay for it.
func (f *Flow) Use(cost time.Duration) { f.used = int32(min(time.Duration(f.used)+cost, 2*maxTurn)) }
