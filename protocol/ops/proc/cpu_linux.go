package proc

import (
	"time"

	"golang.org/x/sys/unix"
)

// cpuOf reads the CPU clock of a process. It counts nanoseconds, while /proc/PID/stat
// counts ticks of 10 ms, which is too coarse for a server that is nearly idle.
func cpuOf(pid int) (time.Duration, error) {
	const scheduled = 2 // CPUCLOCK_SCHED; the id is that of clock_getcpuclockid(3)
	var t unix.Timespec
	if pid < 1 || pid >= 1<<28 || unix.ClockGettime(int32(^pid<<3|scheduled), &t) != nil {
		return 0, unix.ESRCH
	}
	return time.Duration(t.Nano()), nil
}
