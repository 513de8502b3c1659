package restore

import (
	"testing"
	"time"

	"github.com/barrage-im/barrage/core/control"
)

func TestPlanWarnsOfDroppedDeletions(t *testing.T) {
	for _, c := range []struct {
		dropped   bool
		historyMS int64
		warnings  int
	}{{true, 1000, 1}, {true, 3000, 0}, {false, 1000, 0}} {
		known := control.Deletions{Dropped: c.dropped, SinceMS: 2000}
		p := &Plan{Shards: []Choice{{settings: &Part{deletions: known}}, {history: &Part{}, HistoryTime: time.UnixMilli(c.historyMS)}}}
		p.warnOfDroppedDeletions()
		if len(p.Warnings) != c.warnings {
			t.Errorf("%+v: got %q", c, p.Warnings)
		}
	}
}
