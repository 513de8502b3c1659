package replica

import (
	"testing"
	"time"
)

func TestWatchdogIgnoresProcessPause(t *testing.T) {
	w := watchdog{interval: time.Second, hung: map[uint32]time.Duration{}}
	for i, tt := range []struct{ age, want time.Duration }{{1, 1}, {2, 2}, {0, 0}, {12, 1}, {13, 2}, {14, 3}} {
		if got := w.check(1, tt.age*time.Second); got != tt.want*time.Second {
			t.Errorf("check %d: %v, want %v", i, got, tt.want*time.Second)
		}
	}
}
