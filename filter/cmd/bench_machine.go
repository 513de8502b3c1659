package cmd

import (
	"time"

	"github.com/barrage-im/barrage/protocol/ops/proc"
)

// stopwatch measures the CPU time of this process. Unlike wall-clock time, it does not
// include the time of other processes. If the system does not report it, a stopwatch uses
// wall-clock time.
type stopwatch struct {
	cpu  time.Duration
	wall time.Time
}

func startWatch() stopwatch { return stopwatch{proc.CPUTime(), time.Now()} }

func (w stopwatch) elapsed() time.Duration {
	if w.cpu == 0 {
		return time.Since(w.wall)
	}
	return max(proc.CPUTime()-w.cpu, time.Nanosecond)
}
