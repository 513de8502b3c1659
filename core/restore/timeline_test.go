package restore

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/core/backup"
	"github.com/barrage-im/barrage/core/backup/location"
)

// listedBackup returns a backup in a folder. All clusters but A were restored from A's entry 5.
func listedBackup(cluster string, content backup.Content, index uint64) *Source {
	b := modelBackup{content: content}
	b.id = cluster
	b.control.Index = index
	if cluster != "A" {
		from := position{cluster: "A", index: 5, time: time.Unix(1e9, 0)} // A's clock has gone back since
		b.renewedFrom = []string{"A"}
		b.control.restores = []string{origin{cluster: cluster, settings: from, history: from}.String()}
	}
	return b.source(location.File{Name: cluster + "-" + string(content), Listed: true})
}

func named(s *Source) *Source {
	s.listed = false
	return s
}

func TestNamedAncestorMayOnlyFillAGap(t *testing.T) {
	ancestor := named(listedBackup("A", backup.All, 6))

	p := plan(t, nil, ancestor, listedBackup("B", backup.Settings, 1))
	if got := p.Shards[1].History; got != ancestor.Name {
		t.Errorf("the history is from %q, want %q", got, ancestor.Name)
	}

	_, err := NewPlan(t.Context(), []*Source{ancestor, listedBackup("B", backup.All, 1)}, nil, time.Now())
	if _, ok := errors.AsType[*ForkError](err); !ok {
		t.Errorf("with two histories: got %v, want a ForkError", err)
	}
}

func TestPlanNamesTheAncestorOfAPossibleRehearsal(t *testing.T) {
	p := plan(t, nil, listedBackup("A", backup.All, 4), listedBackup("A", backup.Settings, 5), listedBackup("B", backup.All, 1))

	if want := "restore from A-settings,A-all instead"; !says(p.Warnings, want) {
		t.Errorf("got the warnings %q, want %q", p.Warnings, want)
	}
}

func TestShardIsRecoveredFromItsOwnTimeline(t *testing.T) {
	state := controlWith("B", nil)
	state.RenewedFrom = []string{"A"}
	settings := listedBackup("B", backup.Settings, 2)
	rehearsal := listedBackup("C", backup.All, 9)

	for name, c := range map[string]struct {
		sources   []*Source
		wantIndex uint64
		wantError string
	}{
		"beside forks":             {sources: []*Source{listedBackup("A", backup.All, 6), listedBackup("B", backup.All, 1), rehearsal}, wantIndex: 1},
		"ancestor before the fork": {sources: []*Source{listedBackup("A", backup.All, 5), settings}, wantIndex: 5},
		"ancestor after the fork":  {sources: []*Source{listedBackup("A", backup.All, 6), settings}, wantError: "--from A-all,B-settings"},
		"named ancestor":           {sources: []*Source{named(listedBackup("A", backup.All, 6)), settings}, wantIndex: 6},
		"only a rehearsal":         {sources: []*Source{rehearsal}, wantError: "belongs to cluster C"},
	} {
		data, err := ChooseShard(t.Context(), state, 1, c.sources)
		switch {
		case c.wantError != "":
			if err == nil || !strings.Contains(err.Error(), c.wantError) {
				t.Errorf("%s: got %v, want an error with %q", name, err, c.wantError)
			}
		case err != nil:
			t.Errorf("%s: %v", name, err)
		case data.Info.HistoryIndex != c.wantIndex:
			t.Errorf("%s: the history has index %d, want %d", name, data.Info.HistoryIndex, c.wantIndex)
		}
	}
}
