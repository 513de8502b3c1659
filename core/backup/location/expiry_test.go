package location

import (
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/core/backup"
)

func TestBackupsExpireOnlyWithALimit(t *testing.T) {
	header := backup.Header{Cluster: "ours"}
	stored := catalog{seriesOf(fileName(header)): {"old", fileName(header)}}

	for keep, want := range map[int][]string{0: nil, 1: {"old"}, 2: nil} {
		if got := stored.expired(header, keep, nil); !slices.Equal(got, want) {
			t.Errorf("keeping %d: %q expire, want %q", keep, got, want)
		}
	}
}

func datedBackup(cluster string, year int) backup.Header {
	return backup.Header{Cluster: cluster, Content: backup.All, Time: time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC)}
}

func TestDateInFutureHidesNoBackup(t *testing.T) {
	stored := catalog{}
	var names []string
	for _, year := range []int{2001, 2002, 9000} {
		name := fileName(datedBackup("A", year))
		stored.add(name)
		names = append(names, name)
	}

	if got, want := stored.newest(), names[1:]; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestStoreWarnsOfBackupsThatNeedAnOperator(t *testing.T) {
	folder := t.TempDir()

	for _, step := range []struct {
		cluster string
		year    int
		want    string
	}{
		{"A", 2001, ""},
		{"B", 2002, ""},
		{"B", 2003, "delete barrage-*-A.backup"},
		{"A", 2004, ""},
		{"B", 2005, ""}, // A is alive after all
		{"B", 2000, "check the clocks"},
	} {
		var got string
		target := Target{Name: folder, Keep: 2, Progress: func() {}, Warn: func(text string) { got += text }}
		if _, err := target.Store(t.Context(), datedBackup(step.cluster, step.year), func(io.Writer) error { return nil }); err != nil {
			t.Fatal(err)
		}

		if !strings.Contains(got, step.want) || step.want == "" && got != "" {
			t.Errorf("in %d: got the warning %q, want %q", step.year, got, step.want)
		}
	}
}
