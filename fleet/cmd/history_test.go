package cmd

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/fleet/gitops/rollout/gittest"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// See freezeRepository for the rollouts that 0.5.0 has left. The newest is then rolled back by hand.
func TestHistoryShowsCauses(t *testing.T) {
	need.Tier(t, need.Slow)
	bundle, err := filepath.Abs("testdata/frozen/0.5.0/repository.bundle")
	if err != nil {
		t.Fatal(err)
	}
	w := newControllerWorld(t)
	gittest.Git(t, w.remote, "fetch", "--quiet", bundle, "+refs/*:refs/*")
	w.pull()
	fleet := func(command string, args ...string) string {
		t.Helper()
		out, err := w.run(command, args...)
		if err != nil {
			t.Fatalf("fleet %s: %v", command, err)
		}
		return out
	}
	fleet("rollback", "it is ugly")

	var rows []struct{ Outcome, Cause string }
	if err := json.Unmarshal([]byte(fleet("history", "-o", "json")), &rows); err != nil {
		t.Fatal(err)
	}
	table := strings.Join(strings.Fields(fleet("history")), " ")

	want := []struct{ Outcome, Cause string }{{"brought back", "by hand"}, {"brought back", "withdrawn"}, {"brought back", "failed"}, {"done", ""}}
	if len(rows) != len(want) {
		t.Fatalf("got %d rollouts, want %d", len(rows), len(want))
	}
	for i, row := range want {
		wantEqual(t, "row", rows[i], row)
		if cells := row.Outcome + " " + row.Cause; !strings.Contains(table, cells) {
			t.Errorf("got the table %q, want %q in it", table, cells)
		}
	}
}
