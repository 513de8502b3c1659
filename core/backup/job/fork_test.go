package job

import (
	"io"
	"testing"
	"time"

	"github.com/barrage-im/barrage/core/backup"
	"github.com/barrage-im/barrage/core/backup/location"
	"github.com/barrage-im/barrage/core/machine/auditlog"
)

func TestWhichCopyMayStore(t *testing.T) {
	// This copy's audit log has evicted record 1, and its node is in the run "now".
	history := &History{Cluster: "A", Run: "now", Trail: auditlog.Trail{{Index: 2, Digest: 20}, {Index: 3, Digest: 30}}}
	mark := func(index, digest uint64, run string) *location.Mark {
		return &location.Mark{Point: auditlog.Point{Index: index, Digest: digest}, Run: run}
	}
	type verdict struct{ forked, refused, isCopy bool }

	for name, c := range map[string]struct {
		marks []*location.Mark // of the backups, the oldest first
		want  verdict
	}{
		"its own backups":                {[]*location.Mark{mark(2, 20, "before"), mark(3, 30, "now")}, verdict{}},
		"older than the audit log":       {[]*location.Mark{mark(1, 10, "before")}, verdict{}},
		"unreadable, and without a mark": {[]*location.Mark{nil}, verdict{}},
		"a record that it never reached": {[]*location.Mark{mark(4, 40, "other")}, verdict{forked: true, refused: true}},
		"hidden behind its own backup":   {[]*location.Mark{mark(3, 31, "other"), mark(2, 20, "before")}, verdict{forked: true, refused: true}},
		"a clone came while it ran":      {[]*location.Mark{mark(2, 20, "now"), mark(3, 31, "other")}, verdict{forked: true}},
		"its source went on":             {[]*location.Mark{mark(2, 20, "before"), mark(3, 31, "before")}, verdict{true, true, true}},
		"its source went on, but later":  {[]*location.Mark{mark(2, 20, "before"), mark(3, 30, "now"), mark(3, 31, "before")}, verdict{true, true, true}},
	} {
		target := location.Target{Name: t.TempDir(), Progress: func() {}}
		for day, mark := range c.marks {
			target.Mark = mark
			h := backup.Header{Cluster: "A", Content: backup.All, Time: time.Date(2026, 1, 1+day, 0, 0, 0, 0, time.UTC)}
			if _, err := target.Store(t.Context(), h, func(io.Writer) error { return nil }); err != nil {
				t.Fatal(err)
			}
		}
		listing, err := target.List(t.Context())
		if err != nil {
			t.Fatal(err)
		}

		found := comparison{history: history, listing: listing}
		found.compare(t.Context(), func() {})

		if got := (verdict{found.forked(), found.refused(), found.isCopy()}); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}
