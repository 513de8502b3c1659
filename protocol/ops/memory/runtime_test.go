package memory

import (
	"runtime/debug"
	"testing"
)

func TestLimiterTakesOverTheLimitOfTheStart(t *testing.T) {
	const initial, budget = 1 << 42, 1 << 40
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(initial))

	undo := LimitDuringStart(budget)
	limiter := NewLimiter()
	undo()
	if got := debug.SetMemoryLimit(-1); got != budget {
		t.Errorf("after the takeover the limit is %d, want the budget", got)
	}

	// Data above the budget needs a higher limit, so the start's must not count as the operator's.
	limiter.Set(2 * budget)
	if got := debug.SetMemoryLimit(-1); got != 2*budget {
		t.Errorf("the limit is %d, want twice the budget", got)
	}

	limiter.Restore()
	if got := debug.SetMemoryLimit(-1); got != initial {
		t.Errorf("the restored limit is %d, want %d", got, int64(initial))
	}
}
