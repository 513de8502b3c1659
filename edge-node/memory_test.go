package edgenode

import (
	"testing"
	"time"
)

func TestMemoryIsReturnedOnceAfterACrowd(t *testing.T) {
	var trim trimmer
	var total uint64
	now := time.Now()
	for _, step := range []struct {
		name      string
		after     time.Duration
		sessions  int
		allocated uint64
		want      bool
	}{
		{"a few clients", trimCheck, 100, 0, false},
		{"a crowd is arriving", trimCheck, 8000, 100 << 20, false},
		{"it has arrived", trimCheck, 8000, 1000, true},
		{"it leaves at once", trimCheck, 4000, 1000, false},
		{"the pause is over", trimPause, 4000, 1000, true},
		{"a small part comes", time.Hour, 4900, 1000, false},
	} {
		now, total = now.Add(step.after), total+step.allocated
		if got := trim.due(now, step.sessions, total); got != step.want {
			t.Errorf("%s: due is %v", step.name, got)
		}
	}
}
