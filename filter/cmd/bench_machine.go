package cmd

import (
	"time"

	"github.com/barrage-im/barrage/protocol/ops/proc"
)

// watch measures the CPU time of this process. Unlike wall-clock time, it does not
// include the time of other processes. If the system does not report it, watch uses
// wall-clock time.
type watch struct {
	cpu  time.Duration
	wall time.Time
}

func startWatch() watch { return watch{proc.CPUTime(), time.Now()} }

func (w watch) elapsed() time.Duration {
	if w.cpu == 0 {
		return time.Since(w.wall)
	}
	return max(proc.CPUTime()-w.cpu, time.Nanosecond)
}
