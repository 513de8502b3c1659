package location_test

import (
	"io"
	"slices"
	"testing"
	"time"

	"github.com/barrage-im/barrage/core/backup"
	"github.com/barrage-im/barrage/core/backup/location"
	"github.com/barrage-im/barrage/core/machine/auditlog"
)

func TestFolderKeepsMarksAndNotices(t *testing.T) { testMarks(t, t.TempDir()+"/new/") }

// testMarks is the contract of Target.Mark and of a Listing.
func testMarks(t *testing.T, name string) {
	target := location.Target{Name: name, Keep: 2, Progress: func() {}, Warn: func(text string) { t.Error(text) }}
	var listing *location.Listing

	for hour, step := range []struct {
		run  string
		want []uint64 // the hours of the backups that remain
	}{
		{"first", []uint64{0}},
		{"first", []uint64{1, 0}},
		{"second", []uint64{2, 1}},
		{"second", []uint64{3, 1}}, // the last one of the first run is held
		{"second", []uint64{4, 3}},
	} {
		target.Mark = &location.Mark{Point: auditlog.Point{Index: uint64(hour), Digest: 7}, Run: step.run, Hold: 150 * time.Minute}
		h := backup.Header{Cluster: "A", Content: backup.All, Time: time.Date(2026, 1, 1, hour, 0, 0, 0, time.UTC)}
		_, err := target.Store(t.Context(), h, text("content", nil))
		succeeds(t, err)

		listing, err = target.List(t.Context())
		succeeds(t, err)
		var got []uint64
		for _, e := range listing.Backups("A") {
			got = append(got, e.Marks[0].Point.Index)
		}
		if !slices.Equal(got, step.want) {
			t.Errorf("after hour %d: got the backups of the hours %v, want %v", hour, got, step.want)
		}
	}

	const wantFiles = "" +
		".barrage-all-20260101T030000Z-A.3-0000000000000007-second-9000.mark " +
		".barrage-all-20260101T040000Z-A.4-0000000000000007-second-9000.mark " +
		"barrage-all-20260101T030000Z-A.backup barrage-all-20260101T040000Z-A.backup"
	if got := listing.Summary(); got != wantFiles {
		t.Errorf("got the files %s, want %s", got, wantFiles)
	}

	succeeds(t, listing.Peek(t.Context(), listing.Backups("A")[0].Name, nil, func(r io.Reader) error {
		content, err := io.ReadAll(r)
		if want := backup.Magic + "content"; string(content) != want {
			t.Errorf("got the content %q, want %q", content, want)
		}
		return err
	}))

	point := auditlog.Point{Index: 9, Digest: 1 << 63}
	_, err := listing.AddNotice(t.Context(), "A", point, "a text")
	succeeds(t, err)
	listing, err = target.List(t.Context())
	succeeds(t, err)
	if got := listing.Notices("A"); len(got) != 1 || got[0].Point != point {
		t.Errorf("got the notices %v, want one at %v", got, point)
	}
}
