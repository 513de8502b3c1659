package overload

import "github.com/barrage-im/barrage/protocol/ops/memory"

// usage is the memory of the process, in bytes.
type usage struct {
	memory.Runtime
	sockets int64
	foreign int64 // the part of Live that does not count against the edge
}

func (u usage) total() int64 { return u.Live - u.foreign + u.sockets }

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

// runtimeLimit returns Go's memory limit, which is the budget minus the sockets' memory.
func (u usage) runtimeLimit(budget int64) int64 { return u.Limit(budget - u.sockets) }
