// Package proc reads the CPU time and resident memory of processes on this machine.
// Read works on Linux only; on other systems it succeeds only for an empty list.
package proc

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"time"
)

// Usage is the total of one or several processes.
type Usage struct {
	CPU time.Duration // user and system, since their start
	RSS uint64        // resident bytes, without pages of program files, which the kernel may evict at any time
}

// Read returns the total usage of processes.
func Read(pids []int) (Usage, error) {
	var all Usage
	for _, pid := range pids {
		cpu, err := cpuOf(pid)
		if err != nil {
			return all, fmt.Errorf("read usage of process %d: %w", pid, err)
		}
		all.CPU += cpu
	}
	// Reading the memory takes milliseconds, so all clocks are read before it.
	for _, pid := range pids {
		rss, err := rssOf(pid)
		if err != nil {
			return all, fmt.Errorf("read memory of process %d: %w", pid, err)
		}
		all.RSS += rss
	}
	return all, nil
}

func rssOf(pid int) (uint64, error) {
	rollup, err := os.ReadFile(fmt.Sprintf("/proc/%d/smaps_rollup", pid))
	if err != nil {
		return 0, err
	}
	return parseRollup(rollup)
}

func parseRollup(rollup []byte) (uint64, error) {
	for line := range bytes.Lines(rollup) {
		if rest, ok := bytes.CutPrefix(line, []byte("Anonymous:")); ok {
			kb, err := strconv.ParseUint(string(bytes.Fields(rest)[0]), 10, 64)
			return kb << 10, err
		}
	}
	return 0, fmt.Errorf("smaps_rollup has no line Anonymous")
}

// CPUTime returns the CPU time of this process since its start, or 0 if the system
// does not report it.
func CPUTime() time.Duration {
	used, err := Self()
	if err != nil {
		return 0
	}
	return used.CPU
}
