package memory

import (
	"runtime/debug"
	"runtime/metrics"
	"sync/atomic"
)

// Runtime is the memory that Go uses, in bytes. The heap's part dates from the last garbage collection.
type Runtime struct {
	Live      int64 // reachable objects, stacks, and the runtime's own structures
	Fragments int64 // free slots between objects: Go can reuse them, but not return them
}

// ReadRuntime measures this process.
func ReadRuntime() (r Runtime) {
	samples := []metrics.Sample{
		{Name: "/memory/classes/heap/unused:bytes"},
		{Name: "/gc/heap/live:bytes"},
		{Name: "/memory/classes/heap/stacks:bytes"},
		{Name: "/memory/classes/os-stacks:bytes"},
		{Name: "/memory/classes/metadata/mspan/inuse:bytes"},
		{Name: "/memory/classes/metadata/other:bytes"},
		{Name: "/memory/classes/profiling/buckets:bytes"},
		{Name: "/memory/classes/other:bytes"},
	}
	metrics.Read(samples)

	// The first sample is the fragments. All others add up to the live memory.
	r.Fragments = int64(samples[0].Value.Uint64())
	for _, s := range samples[1:] {
		r.Live += int64(s.Value.Uint64())
	}
	return r
}

// Limit returns Go's memory limit for a process in which Go may use this many bytes. But it always allows the live
// memory, plus 10% for garbage and up to 10% for fragments: with a limit that it cannot reach, the collector would run
// without pause.
func (r Runtime) Limit(available int64) int64 {
	return max(available, r.Live+r.Live/10+min(r.Fragments, r.Live/10))
}

// A Limiter sets Go's memory limit, which applies to the whole process. It never exceeds the limit that it has found,
// such as GOMEMLIMIT. One goroutine may use it.
type Limiter struct {
	initial, current int64
}

// startLimiter is the Limiter of LimitDuringStart, until it is taken over. Like Go's limit, it belongs to the process.
var startLimiter atomic.Pointer[Limiter]

// LimitDuringStart sets Go's memory limit before anything measures the process. The next call of NewLimiter takes it over
// without a gap. If none has done so, undo restores the earlier limit.
func LimitDuringStart(budget int64) (undo func()) {
	limiter := NewLimiter()
	limiter.Set(budget)
	startLimiter.Store(limiter)

	return func() {
		if startLimiter.CompareAndSwap(limiter, nil) {
			limiter.Restore()
		}
	}
}

// NewLimiter returns a Limiter, and leaves the limit as it is.
func NewLimiter() *Limiter {
	if limiter := startLimiter.Swap(nil); limiter != nil {
		return limiter
	}

	initial := debug.SetMemoryLimit(-1) // a negative value only reads the limit
	return &Limiter{initial: initial, current: initial}
}

// Set changes the limit. That stops the world, so changes of less than 1% are skipped.
func (l *Limiter) Set(limit int64) {
	limit = min(limit, l.initial)
	if max(limit-l.current, l.current-limit) > limit/100 {
		debug.SetMemoryLimit(limit)
		l.current = limit
	}
}

// Restore sets the limit that the Limiter has found.
func (l *Limiter) Restore() { debug.SetMemoryLimit(l.initial) }
