package proc

import (
	"os"
	"testing"
	"time"
)

func TestProcessorTimeIsFinerThanTicks(t *testing.T) {
	for range 20 {
		before := CPUTime()
		used, err := Read([]int{os.Getpid()})
		after := CPUTime() + 2*time.Microsecond // user and system time are each rounded down
		if err != nil || used.CPU < before || used.CPU > after {
			t.Fatalf("got %v, %v; want between %v and %v", used.CPU, err, before, after)
		}
	}
}

func TestMissingProcessIsError(t *testing.T) {
	for _, pid := range []int{-1, 0, 1 << 27, 1 << 29} {
		if _, err := cpuOf(pid); err == nil {
			t.Errorf("process %d has a time", pid)
		}
	}
}
