package task

import (
	"testing"
	"time"
)

func TestWaitForLevelRestartsWhileItIsPinned(t *testing.T) {
	var (
		wait levelWait
		now  = time.Now()
	)
	const after = time.Hour
	for _, step := range []struct {
		passes time.Duration
		level  uint32
		pinned bool
		over   bool
		soon   bool
	}{
		{0, 2, false, false, false},
		{50*time.Minute - 1, 2, false, false, false},
		{1, 2, false, false, true},
		{10 * time.Minute, 2, false, true, true},
		{time.Minute, 3, false, false, false}, // another version
		{time.Hour, 3, true, false, false},    // a rollout
		{49 * time.Minute, 3, false, false, false},
		{11 * time.Minute, 3, false, true, true},
	} {
		now = now.Add(step.passes)
		wait.begin(step.level, now)
		if over, soon := wait.over(step.pinned, after, now), wait.soon(after, now); over != step.over || soon != step.soon {
			t.Errorf("%+v: over %t, soon %t", step, over, soon)
		}
	}
}
