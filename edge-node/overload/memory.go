package overload

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barrage-im/barrage/protocol/ops/memory"
)

// Pressure says how near the process is to its memory budget.
type Pressure uint8

// The levels of pressure.
const (
	Normal   Pressure = iota
	High              // drop caches, and reject bulk work and arrivals
	Critical          // also close the connections that use the most memory
)

// Thresholds, in percent of the budget. The rest is left for garbage.
const (
	normalBelow  = 75 // High ends here, so that it does not flap
	highFrom     = 80
	evictTo      = 85 // eviction aims to bring the usage down to this
	criticalFrom = 90
)

const (
	// Memory is measured every measureEvery, or every relaxedEvery while less than half of the budget is used.
	measureEvery, relaxedEvery = 250 * time.Millisecond, time.Second
	// socketSample is how many sockets of a listener one measurement reads, at about 1 µs each.
	socketSample = 64
	// socketBytes is the kernel's memory for a socket with empty queues.
	socketBytes = 4 << 10
	// Exact measurements are at least confirmEvery apart, and take at most 1/confirmShare of the time.
	confirmEvery = time.Second
	confirmShare = 10
	// evictEvery is the minimum time between evictions. It gives the evicted connections time to free their memory.
	evictEvery = 4 * time.Second
)

// MemoryPressure returns the current pressure. Without a budget it is Normal.
func (m *Manager) MemoryPressure() Pressure {
	if m == nil {
		return Normal
	}
	return Pressure(m.pressure.Load())
}

// MemoryOptions connect a MemoryMonitor to its edge.
type MemoryOptions struct {
	Budget int64 // in bytes; 0: only measure
	// LimitRuntime lets the monitor lower Go's memory limit, which applies to the whole process.
	LimitRuntime bool
	// Sockets returns the number of sockets and the bytes of their queues, estimated from a sample.
	Sockets func(sample int) (sockets, queued int64)
	// Foreign returns the bytes of the process that do not count against the budget; nil: none.
	Foreign func() int64
	// DropCaches is called repeatedly under pressure.
	DropCaches func()
	// Evict closes connections that use about this many bytes together, and returns their number.
	Evict    func(bytes int64) int
	Log      *slog.Logger
	Registry prometheus.Registerer
}

// A MemoryMonitor compares the memory in use with the budget, and sets a Manager's pressure.
type MemoryMonitor struct {
	opts    MemoryOptions
	manager *Manager
	used    *prometheus.GaugeVec
	total   atomic.Int64 // bytes in use at the last measurement

	// Tests replace these.
	readRuntime func() memory.Runtime
	collect     func()

	// Owned by Run.
	nextConfirm, nextEvict time.Time
}

// NewMemoryMonitor returns a monitor, which does nothing before Run.
func NewMemoryMonitor(m *Manager, o MemoryOptions) (*MemoryMonitor, error) {
	used := prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "barrage_edge_memory_used_bytes", Help: "Memory that counts against the budget, by kind: go, without garbage, and sockets.",
	}, []string{"kind"})
	budget := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "barrage_edge_memory_budget_bytes", Help: "The memory budget of the process; 0 if it has none.",
	}, func() float64 { return float64(o.Budget) })
	pressure := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "barrage_edge_memory_pressure", Help: "0: normal; 1: new clients are rejected; 2: connections are closed too.",
	}, func() float64 { return float64(m.MemoryPressure()) })
	mm := &MemoryMonitor{opts: o, manager: m, used: used, readRuntime: memory.ReadRuntime, collect: runtime.GC}
	mm.measure(socketSample)
	return mm, errors.Join(o.Registry.Register(used), o.Registry.Register(budget), o.Registry.Register(pressure))
}

// Run measures until ctx ends. Go's memory limit never exceeds the one at the start, such as
// GOMEMLIMIT, and is restored at the end.
func (mm *MemoryMonitor) Run(ctx context.Context) {
	var limiter *memory.Limiter
	if mm.opts.LimitRuntime && mm.opts.Budget > 0 {
		limiter = memory.NewLimiter()
		defer limiter.Restore()
	}

	tick := time.NewTicker(measureEvery)
	defer tick.Stop()
	for {
		u := mm.check()
		if mm.opts.Budget == 0 || u.total() < mm.opts.Budget/2 {
			tick.Reset(relaxedEvery)
		} else {
			tick.Reset(measureEvery)
		}

		if limiter != nil {
			limiter.Set(u.runtimeLimit(mm.opts.Budget))
		}

		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// Used returns the bytes that count against the budget.
func (mm *MemoryMonitor) Used() int64 { return mm.total.Load() }

// UsableMemory returns the part of a budget that an edge can use before it rejects new clients.
func UsableMemory(budget int64) int64 { return budget / 100 * highFrom }

// check measures once, and acts on the result.
func (mm *MemoryMonitor) check() usage {
	budget := mm.opts.Budget
	before := mm.manager.MemoryPressure()
	u := mm.measure(socketSample)
	if u.pressure(budget, before) == Normal && before == Normal {
		return u
	}

	// So far the usage is an estimate: the heap size dates from the last garbage collection, and only some sockets were
	// read. Confirm it with an exact measurement before changing the pressure. That is expensive, so it is rate-limited.
	now := time.Now()
	if now.Before(mm.nextConfirm) {
		return u
	}

	if before > Normal {
		mm.opts.DropCaches()
	}
	mm.collect()
	u = mm.measure(math.MaxInt)
	mm.nextConfirm = now.Add(max(confirmEvery, confirmShare*time.Since(now)))
	pressure := u.pressure(budget, before)
	mm.manager.pressure.Store(uint32(pressure))

	log := mm.opts.Log.With("budget_bytes", budget, "go_bytes", u.Live, "socket_bytes", u.sockets)
	switch {
	case before == Normal && pressure > Normal: // do not evict yet: the next check drops the caches first
		mm.nextConfirm = now.Add(confirmEvery)
		log.Warn("memory is nearly used up, so new clients are rejected; add edges, or give this one more memory")
	case before > Normal && pressure == Normal:
		log.Info("memory use is normal again")
	case pressure == Critical && !now.Before(mm.nextEvict):
		n := mm.opts.Evict(u.total() - budget/100*evictTo)
		mm.nextEvict = time.Now().Add(evictEvery)
		mm.manager.Shed(Chat, Memory, n)
		if n > 0 {
			log.Warn("closed the connections that used the most memory", "connections", n)
		}
	}
	return u
}

func (mm *MemoryMonitor) measure(sample int) usage {
	u := usage{Runtime: mm.readRuntime()}
	if mm.opts.Foreign != nil {
		u.foreign = min(mm.opts.Foreign(), u.Live)
	}

	sockets, queued := mm.opts.Sockets(sample)
	u.sockets = sockets*socketBytes + queued
	mm.total.Store(u.total())
	mm.used.WithLabelValues("go").Set(float64(u.Live - u.foreign))
	mm.used.WithLabelValues("sockets").Set(float64(u.sockets))
	return u
}
