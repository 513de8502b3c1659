package proc

import (
	"fmt"
	"os"
	"runtime"
	"strconv"
	"strings"
)

// Machine describes this machine.
func Machine() string {
	model := runtime.GOARCH
	if text, err := os.ReadFile("/proc/cpuinfo"); err == nil {
		for line := range strings.Lines(string(text)) {
			if name, ok := strings.CutPrefix(line, "model name"); ok {
				model = strings.TrimSpace(strings.TrimLeft(name, "\t :"))
				break
			}
		}
	}
	return fmt.Sprintf("%d × %s, %s, %s/%s", runtime.NumCPU(), model, runtime.Version(), runtime.GOOS, runtime.GOARCH)
}

// Ticks are the CPU times of this machine since it started.
type Ticks struct{ all, idle, stolen uint64 }

// Processors reads /proc/stat. On systems without it, the result is 0.
func Processors() (t Ticks) {
	const idle, stolen = 3, 7 // user, nice, system, idle, iowait, irq, softirq, steal: see proc(5)
	text, err := os.ReadFile("/proc/stat")
	if err != nil {
		return t
	}
	line, _, _ := strings.Cut(string(text), "\n")
	for i, field := range strings.Fields(strings.TrimPrefix(line, "cpu ")) {
		n, _ := strconv.ParseUint(field, 10, 64)
		if i <= stolen { // the guest times after it are already included in the others
			t.all += n
		}
		switch i {
		case idle:
			t.idle = n
		case stolen:
			t.stolen = n
		}
	}
	return t
}

// Since returns the percentage of CPU time between two readings that was not idle (busy), and the percentage that the
// hypervisor gave to other machines (stolen). ok is false if the times are not known.
func (t Ticks) Since(before Ticks) (busy, stolen float64, ok bool) {
	if t.all <= before.all {
		return 0, 0, false
	}
	all := float64(t.all - before.all)
	return 100 - 100*float64(t.idle-before.idle)/all, 100 * float64(t.stolen-before.stolen) / all, true
}
