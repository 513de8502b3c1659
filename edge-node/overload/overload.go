// Package overload decides which work an edge does first, and which it sheds, when it is short of
// CPU time or memory. It knows classes of work and their costs, but not rooms or connections.
// See docs/adr/0066-work-is-admitted-in-rounds.md.
package overload

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// A Class is the priority of a piece of work. The link to core has none, because it never waits.
type Class uint8

// The classes, from the most important one down.
const (
	Moderation Class = iota // commands and messages of moderators
	Site                    // the application's own messages, paid ones included
	Chat                    // whatever else connected clients send and receive
	Arrival                 // handshakes, connects and joins
	Bulk                    // imports, exports, pages of history, and rejections
	numClasses
)

func (c Class) String() string {
	return [numClasses]string{"moderation", "site", "chat", "arrival", "bulk"}[c]
}

// A Reason says why work was shed.
type Reason uint8

// The reasons.
const (
	CPU        Reason = iota // it has waited too long for a scheduler slot
	Memory                   // the process is near its memory budget
	Queue                    // a queue is full, or its room has used its share of one
	Stale                    // something newer has replaced it
	Redirected               // a new client was sent to another edge
	numReasons
)

func (r Reason) String() string {
	return [numReasons]string{"cpu", "memory", "queue", "stale", "redirected"}[r]
}

// A Manager admits the work of one edge. Any goroutine may use it. A nil Manager admits everything.
type Manager struct {
	cpu  *scheduler
	shed [numClasses][numReasons]prometheus.Counter

	busy    atomic.Bool
	behind  atomic.Bool
	pacing  atomic.Bool // see Pacer
	starved atomic.Bool // an arrival or more important work has waited in vain since Watch last looked

	writeCost atomic.Int64 // of the writes over QUIC since YieldToWrites last yielded, in nanoseconds

	pressure atomic.Uint32 // a Pressure, set by the MemoryMonitor
}

// New starts a Manager. Close stops it.
func New(reg prometheus.Registerer) (*Manager, error) {
	cpu, err := startScheduler()
	if err != nil {
		return nil, fmt.Errorf("start scheduler: %w", err)
	}
	m := &Manager{cpu: cpu}
	if err := m.register(reg); err != nil {
		m.Close()
		return nil, fmt.Errorf("register overload metrics: %w", err)
	}
	return m, nil
}

// Close admits all work that waits, and all later work.
func (m *Manager) Close() {
	if m != nil {
		m.cpu.close()
	}
}

// Admit waits until there is a scheduler slot for work that needs about cost of CPU time, or until ctx ends.
// There is nothing to release, so the work may block afterwards. The caller must hold no lock.
func (m *Manager) Admit(ctx context.Context, class Class, cost time.Duration) error {
	if m == nil || m.cpu.take(cost) || m.cpu.wait(ctx.Done(), slot{queue: requestQueue(class), cost: cost}) {
		return nil
	}
	return ctx.Err()
}

// maxRequestWait bounds how long a request waits for a scheduler slot. Callers time out after five seconds or more.
const maxRequestWait = 3 * time.Second

// AdmitRequest waits up to maxRequestWait for a scheduler slot for work that its caller can retry. If the work is not
// admitted, it counts it as shed and returns false.
func (m *Manager) AdmitRequest(ctx context.Context, class Class, cost time.Duration) bool {
	if m == nil || m.cpu.take(cost) {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, maxRequestWait)
	defer cancel()
	admitted := m.cpu.wait(ctx.Done(), slot{queue: requestQueue(class), cost: cost})
	if !admitted {
		m.Shed(class, CPU, 1)
	}
	return admitted
}

// Reserve adds an item to a queue, if its source's share and the memory budget allow it. Otherwise it counts
// it as shed.
func (m *Manager) Reserve(queue *Shares, from Source, size int) bool {
	// High pressure rejects bulk work. Critical pressure rejects everything except Moderation and Site.
	switch pressure := m.MemoryPressure(); {
	case pressure == High && from.Class == Bulk, pressure == Critical && from.Class > Site:
		m.Shed(from.Class, Memory, 1)
	case queue.TryAdd(from, size):
		return true
	default:
		m.Shed(from.Class, Queue, 1)
	}
	return false
}

// Yield waits for the next round. A worker that requests no slots calls it every few milliseconds,
// because Go hardly polls the network while any goroutine is runnable.
func (m *Manager) Yield() {
	if m != nil {
		// A slot without cost in the most important queue returns as soon as possible.
		m.cpu.wait(nil, slot{queue: lightQueue(Moderation)})
	}
}

// Delay returns how long the next waiting work of a class has waited. Deliveries do not count.
func (m *Manager) Delay(class Class) time.Duration {
	if m == nil {
		return 0
	}
	var longest time.Duration
	for id := lightQueue(class); id <= heavyQueue(class); id++ {
		longest = max(longest, m.cpu.delay(id))
	}
	return longest
}

// Shed counts n pieces of work that were rejected or skipped. If they lacked CPU time, that is a sign of overload, except
// for bulk work.
func (m *Manager) Shed(class Class, reason Reason, n int) {
	if m == nil {
		return
	}
	m.shed[class][reason].Add(float64(n))
	if reason == CPU && class <= Arrival {
		m.ReportStarved()
	}
}

// ShedHandshake counts a handshake that was dropped. That alone is no sign of overload, because idle sockets and scanners
// cause it too.
func (m *Manager) ShedHandshake(class Class, reason Reason) {
	if m != nil {
		m.shed[class][reason].Inc()
	}
}

// ReportStarved notes that work has waited for CPU time in vain. If that keeps happening, the edge becomes Busy.
func (m *Manager) ReportStarved() {
	if m != nil {
		m.starved.Store(true)
	}
}
