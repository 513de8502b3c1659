package overload

import (
	"time"

	"github.com/barrage-im/barrage/protocol/ops/steady"
)

// Asking the scheduler for every frame would cost too much. So a connection asks for a scheduler slot, which is an
// allowance of CPU time, and handles frames without waiting until that is used up.

const (
	// maxSlot is the longest slot that a flow gets for small pieces of work. It covers about a hundred publishes, whose
	// replies then share a write. A single piece that costs more gets a slot of its own.
	maxSlot = time.Millisecond
	// minSlot pays for waking the flow, a read and a write.
	minSlot = 32 * time.Microsecond
	// slotTTL is how long a flow may use the rest of a slot. Otherwise thousands of idle
	// connections could spend theirs at the same moment.
	slotTTL = 10 * time.Millisecond
	// A flow is light while it uses less than 1/lightShare of a CPU, in bursts of up to lightBurst.
	lightShare = 1000
	lightBurst = 500 * time.Microsecond
)

// A Flow is a source of many small pieces of work, such as a connection. The more it has used lately,
// the longer its slots are, and the longer it waits for them. One goroutine at a time may use it.
// Every connection has one, so it is small.
type Flow struct {
	slotAt int64 // steady.Nano: when its last slot began
	left   int32 // CPU time that is left of that slot, in nanoseconds
	used   int32 // CPU time that it has used recently, in nanoseconds; <= 2*maxSlot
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

	f.slotAt = steady.Nano(time.Now())
	waited = time.Duration(f.slotAt - now)
	if timeout > 0 && waited >= timeout {
		f.slotAt -= int64(2 * slotTTL) // the slot was not granted, so backdate it until it counts as expired
	}
	return waited
}

// charge returns the slot that the flow needs for work of this cost; a zero one if the last slot covers it.
func (f *Flow) charge(from Source, cost time.Duration, now int64) (t slot) {
	used, remaining := time.Duration(f.used), time.Duration(f.left)

	sinceLastSlot := time.Duration(now - f.slotAt)
	needsSlot := remaining < cost || sinceLastSlot > slotTTL
	if needsSlot {
		// Past use decays at the rate that a light flow is allowed.
		used = max(used-sinceLastSlot/lightShare, 0)
		// The slot grows with recent use, and always covers this work. A slot that continues the previous one goes to the
		// front of its queue.
		t = slot{queue: heavyQueue(from.Class), room: from.Room, cost: max(min(used, maxSlot), cost, minSlot), continues: cost > maxSlot && sinceLastSlot < slotTTL}
		if used <= lightBurst { // a light flow waits only once for the few frames that it has
			t.queue = lightQueue(from.Class)
			t.continues = sinceLastSlot < maxSlot
			if from.Room == "" {
				t.queue = commandQueue(from.Class)
			}
		}
		f.slotAt = now
		remaining = t.cost
	}

	f.left, f.used = int32(remaining-cost), int32(used)
	f.Use(cost)
	return t
}

// Use records work that the flow does without waiting. Its next slots pay for it.
func (f *Flow) Use(cost time.Duration) { f.used = int32(min(time.Duration(f.used)+cost, 2*maxSlot)) }
