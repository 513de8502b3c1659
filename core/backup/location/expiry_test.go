package location

import (
	"slices"
	"testing"

	"github.com/barrage-im/barrage/core/backup"
)

func TestBackupsExpireOnlyWithALimit(t *testing.T) {
	header := backup.Header{Cluster: "ours"}
	stored := catalog{seriesOf(fileName(header)): {"old", "new"}}

	for keep, want := range map[int][]string{0: nil, 1: {"old"}, 2: nil} {
		if got := stored.expired(header, "new", keep); !slices.Equal(got, want) {
			t.Errorf("keeping %d: %q expire, want %q", keep, got, want)
		}
	}
}
