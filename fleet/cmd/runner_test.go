package cmd

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/gitops/rollout"
	"github.com/barrage-im/barrage/fleet/gitops/rollout/gittest"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// pushLargerDisks pushes a fleet file that needs waves, and then a reshaping.
func (w *world) pushLargerDisks() {
	w.allow("persistentvolumeclaims")
	w.edit(next, "1.5.0")
	w.save(strings.Replace(w.text(), "home: eu", "home: eu\n  storage: 30GiB", 1))
	w.push("1.5.0 and larger disks")
}

// The files of the waves have the old nodes and disks.
func TestWatcherKeepsReshapingOfAnotherProcess(t *testing.T) {
	need.Tier(t, need.Slow)
	w := newWorld(t)
	w.pushLargerDisks()
	_, step := w.stepper()
	step("moved to")
	if _, err := w.run("rollout"); err != nil {
		t.Fatal(err)
	}
	head := w.head()
	step("<nil>")
	step("<nil>")
	if diff := gittest.Git(t, w.remote, "diff", "-U0", head, "main"); diff != "" {
		t.Errorf("the watcher has committed %s", diff)
	}
}

func TestRefusedReshapingDoesNotFollowResumedWaves(t *testing.T) {
	need.Tier(t, need.Slow)
	w := newWorld(t)
	w.pushLargerDisks()
	_, step := w.stepper()
	for w.runs("ap-1") != next { // the soak takes time
		step("<nil>")
	}
	w.clusters["us-1"].Fail("persistentvolumeclaims", http.StatusForbidden)
	_, step = w.stepper()
	step("the change is refused")
	if got := w.subjects(); !strings.HasSuffix(got[len(got)-1], "is healthy") {
		t.Errorf("commits: %q", got)
	}
}

// Placements change no rendered file. Without an operator's certificate, only the history shows that core has them.
func TestWatcherContinuesAfterPlacementsByCommand(t *testing.T) {
	need.Tier(t, need.Slow)
	w := newWorld(t)
	w.allow("persistentvolumeclaims")
	w.save(w.text() + "placements: [{name: near-us, home: us}]\n")
	w.push("a placement")
	watch, step := w.stepper()
	for _, last := range []bool{false, true} {
		step("a placement or core.home has to change")
		if _, err := watch.Repo.CommitStep(t.Context(), rollout.Change{Subject: "by the command", Trailers: rollout.Trailers{Title: "placements"}}, last, time.Now()); err != nil {
			t.Fatal(err)
		}
	}
	gittest.Git(t, w.work, "pull", "--quiet", "origin", "main")
	w.edit(next, "1.5.0")
	w.push("1.5.0")
	step("moved to")
}
