package overload

import "runtime/metrics"

// usage is the memory of the process, in bytes.
type usage struct {
	live      int64 // reachable objects, stacks, and the runtime's own structures
	fragments int64 // free slots between objects: Go can reuse them, but not return them
	sockets   int64
}

func (u usage) total() int64 { return u.live + u.sockets }

// pressure returns the new pressure. It depends on the previous one, because High ends at a lower usage than it
// begins.
func (u usage) pressure(budget int64, before Pressure) Pressure {
	if budget == 0 {
		return Normal
	}
	switch percent := 100 * u.total() / budget; {
	case percent >= criticalFrom:
		return Critical
	case percent >= highFrom, percent >= normalBelow && before > Normal:
		return High
	}
	return Normal
}

// runtimeLimit returns Go's memory limit, which is the budget minus the sockets' memory. But it always allows the live
// memory, plus 10% for garbage and up to 10% for fragments: with a limit that it cannot reach, the collector would run
// without pause.
func (u usage) runtimeLimit(budget int64) int64 {
	return max(budget-u.sockets, u.live+u.live/10+min(u.fragments, u.live/10))
}

func readRuntime() (u usage) {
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
	u.fragments = int64(samples[0].Value.Uint64())
	for _, s := range samples[1:] {
		u.live += int64(s.Value.Uint64())
	}
	return u
}
