package controller

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/barrage-im/barrage/fleet/gitops/change"
	"github.com/barrage-im/barrage/fleet/gitops/rollout"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// The indexes of the clusters in draft.bounds.
const (
	eu = iota
	us
	ap
)

// onBranches runs a story with one branch and with two. d is the fleet file that runs at its start.
func onBranches(t *testing.T, story func(s *simulation, d draft)) {
	t.Helper()
	for _, branch := range []string{"main", "rendered"} {
		t.Run(branch, func(t *testing.T) { onBranch(t, branch, story) })
	}
}

func onBranch(t *testing.T, branch string, story func(s *simulation, d draft)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		s := newSimulation(t, 1, branch)
		s.start(firstDraft())
		story(s, firstDraft())
	})
}

// until ticks until the controller waits for something.
func (s *simulation) until(text string) {
	s.Helper()
	for range 100 {
		if s.tick(); strings.Contains(s.waits, text) {
			return
		}
	}
	s.Fatalf("the controller never says %q, but %q, %v", text, s.waits, s.err)
}

// roll merges a fleet file, and returns the subjects of the commits that follow.
func (s *simulation) roll(d draft) string {
	s.Helper()
	before := len(s.model.subjects)
	s.merge(d)
	s.rest()
	return strings.Join(s.model.subjects[before:], "\n")
}

func (s *simulation) plan(d draft) *change.Plan {
	s.Helper()
	f, err := spec.Parse(rollout.FleetFile, s.fleetFile(d))
	s.check(err)
	survey, err := s.access().Survey(s.openRepo(), f)
	s.check(err)
	plan, err := survey.MakePlan(s.Context())
	s.check(err)
	return plan
}

func (s *simulation) wantSteps(d draft, want ...string) {
	s.Helper()
	var got []string
	for _, step := range s.plan(d).Steps {
		got = append(got, step.Do)
	}
	if !slices.Equal(got, want) {
		s.Errorf("got the steps %q, want %q", got, want)
	}
}

func (s *simulation) wantEverywhere(want service) {
	s.Helper()
	for _, c := range s.clusters {
		if c.runs != want.in(c.name) {
			s.Fatalf("%s runs %+v, want %+v; the controller says: %v", c.name, c.runs, want, s.err)
		}
	}
}

func (s *simulation) wantMax(cluster, want int) {
	s.Helper()
	if got := s.folder(s.head(), s.clusters[cluster]).bounds.max; got != want {
		s.Errorf("%s may have %d edges, want %d", s.clusters[cluster].name, got, want)
	}
}

func (s *simulation) wantText(text, want string) {
	s.Helper()
	if !strings.Contains(text, want) {
		s.Errorf("got %q, want a text with %q", text, want)
	}
}

func (s *simulation) wantNoWave(subjects string) {
	s.Helper()
	if strings.Contains(subjects, "for wave") {
		s.Errorf("got the commits %q, want no wave", subjects)
	}
}

// rollBackByHand runs barrage fleet rollback.
func (s *simulation) rollBackByHand() {
	s.Helper()
	s.check(s.tryRollback(Rollback{}))
}

// tryRollback is rollBackByHand with flags, and returns the command's error.
func (s *simulation) tryRollback(back Rollback) error {
	s.Helper()
	f, err := spec.Parse(rollout.FleetFile, s.fleetFile(s.wanted()))
	s.check(err)
	back.Access = s.access()
	back.Progressf = func(string, ...any) {}
	back.Warnf = back.Progressf

	s.whileCommandRuns = true
	_, err = back.Run(s.Context(), s.openRepo(), f, "it garbles emoji")
	s.whileCommandRuns = false
	return err
}

func TestPlanNamesFileThatOnlySeemsToPause(t *testing.T) {
	need.Tier(t, need.Slow)
	onBranch(t, "rendered", func(s *simulation, d draft) {
		s.push(map[string][]byte{"fleet/paused.flag": nil, "fleet/README.md": nil}, "main")

		got := s.plan(d).Notes

		want := []string{"fleet/paused.flag does not pause rollouts; if it should, rename it to fleet/paused"}
		if !slices.Equal(got, want) {
			s.Errorf("got the notes %q, want %q", got, want)
		}
	})
}

func TestFileThatOnlySeemsToPauseIsLoggedOnce(t *testing.T) {
	need.Tier(t, need.Slow)
	onBranch(t, "rendered", func(s *simulation, d draft) {
		var log strings.Builder
		s.watcher.Logf = func(format string, args ...any) { fmt.Fprintf(&log, format+"\n", args...) }
		d.origin = 1
		s.merge(d)
		s.until("wave 1: eu-1: moved")

		s.push(map[string][]byte{"fleet/paused.flag": nil}, "main")
		s.until("wave 2: us-1: moved")

		if got := strings.Count(log.String(), "fleet/paused.flag does not pause"); got != 1 {
			s.Errorf("got %d warnings, want 1:\n%s", got, &log)
		}
	})
}

func TestWavesWithoutChangesAreSkipped(t *testing.T) {
	need.Tier(t, need.Slow)
	onBranch(t, "rendered", func(s *simulation, d draft) {
		d.local = 1
		s.wantSteps(d, "wave 3: update ap-1, and soak for 1m0s")

		s.merge(d)
		s.until("wave 3 is healthy; soaking")
		s.restart()
		s.rest()

		if want := []string{"fleet: 1.0.0 for wave 3 of 3 (ap-1)", "fleet: 1.0.0 runs everywhere and is healthy"}; !slices.Equal(s.model.subjects, want) {
			s.Errorf("got the commits %q, want %q", s.model.subjects, want)
		}

		// Release 0.4.0 finds a rollout only by a commit of its first wave, and needs the names of its clusters.
		records, _ := s.watcher.Repo.Rollouts()
		commit, err := s.remote.Clone.Read(records[0].Moved[0].Commit)
		s.check(err)
		s.wantText(commit.Message, "\nFleet-Wave: 1/1\n")
		s.wantText(commit.Message, "\nFleet-Clusters: ap-1")
	})
}

func TestCapacityNeedsNoWave(t *testing.T) {
	need.Tier(t, need.Slow)
	onBranches(t, func(s *simulation, d draft) {
		d.bounds[ap] = bounds{25, 40}
		d.event = 5000
		s.wantSteps(d, "at once: raise the capacity (ap-1: min 25, max 40, announced events; eu-1: announced events; us-1: announced events)")

		if got, want := s.roll(d), "fleet: raise the capacity of ap-1, eu-1, us-1"; got != want {
			s.Errorf("got the commits %q, want %q", got, want)
		}
		if plan := s.plan(d); len(plan.Keys)+len(plan.Steps) > 0 {
			s.Errorf("the plan afterwards is not empty: %q", plan.Lines())
		}
	})
}

func TestLowerBoundsAndPatchesNeedWaves(t *testing.T) {
	need.Tier(t, need.Slow)
	onBranch(t, "rendered", func(s *simulation, d draft) {
		d.bounds[us].max = 10
		if got, want := s.roll(d), "fleet: 1.0.0 for wave 2 of 3 (us-1)\nfleet: 1.0.0 runs everywhere and is healthy"; got != want {
			s.Errorf("a lower bound: got the commits %q, want %q", got, want)
		}

		for _, patched := range []int{50, 5, 0} {
			d.more = ""
			if patched > 0 {
				d.more = fmt.Sprintf("patches: [{target: {kind: HorizontalPodAutoscaler}, patch: [{op: replace, path: /spec/maxReplicas, value: %d}]}]\n", patched)
			}
			d.bounds[eu].max++

			if got := s.roll(d); strings.Contains(got, "capacity") || !strings.Contains(got, "for wave 3") {
				s.Errorf("a patch with %d: got the commits %q, want only waves", patched, got)
			}
		}
	})
}

func TestRaiseDoesNotDisturbSoak(t *testing.T) {
	need.Tier(t, need.Slow)
	onBranch(t, "rendered", func(s *simulation, d draft) {
		s.soak = 10 * time.Minute
		d.image = s.newImage("")
		s.merge(d)
		s.until("wave 1 is healthy; soaking")
		soaking := s.waits

		d.bounds[eu].max = 30
		d.bounds[ap].max = 40
		s.merge(d)
		for range 10 {
			s.tick()
		}
		s.wantMax(eu, 30)
		s.wantMax(ap, 40)
		s.wantText(s.waits, soaking) // it has the time at which the soak ends

		// Another process recognises the rollout too.
		s.restart()
		s.rest()
		s.wantEverywhere(d.service)
		if records, _ := s.watcher.Repo.Rollouts(); len(records) != 1 {
			s.Errorf("got %d rollouts, want 1", len(records))
		}
	})
}

func TestRaiseOutlastsFailedVersion(t *testing.T) {
	need.Tier(t, need.Slow)
	onBranches(t, func(s *simulation, d draft) {
		d.image = s.newImage("gate@us-1")
		d.bounds[ap].max = 30
		s.merge(d)
		s.until("wave 1 is healthy; soaking")

		d.bounds[eu].max = 40
		s.merge(d)
		s.until("rolling back")

		d.bounds[us].max = 50
		d.event = 5000
		s.merge(d)
		s.rest()

		d.bounds[eu].min = 10
		s.wantNoWave(s.roll(d))
		s.wantEverywhere(service{})
		s.checkCapacity(d)
	})
}

// With one branch, a rollback reverts the fleet file, which would then ask for the old bound.
func TestRollbackKeepsRaiseOfSameMerge(t *testing.T) {
	need.Tier(t, need.Slow)
	onBranch(t, "main", func(s *simulation, d draft) {
		d.image = s.newImage("edge@eu-1")
		d.bounds[eu].max = 30
		s.roll(d)

		s.wantEverywhere(service{})
		s.wantMax(eu, 30)
	})
}

func TestPauseStopsRaise(t *testing.T) {
	need.Tier(t, need.Slow)
	onBranch(t, "rendered", func(s *simulation, d draft) {
		_, err := s.openRepo().Pause(s.Context(), "a repair by hand")
		s.check(err)
		d.bounds[ap].max = 40
		s.merge(d)
		s.until("paused")
		s.wantMax(ap, 20)

		_, err = s.openRepo().Resume(s.Context())
		s.check(err)
		s.tick()
		s.wantMax(ap, 40)
	})
}

// goBack merges a fleet file, which must come in three waves without a soak, although the controller restarts.
func (s *simulation) goBack(d draft, afterFirstWave ...draft) {
	s.Helper()
	before := len(s.model.subjects)
	s.merge(d)
	s.until("moved to")
	for _, next := range afterFirstWave {
		s.merge(next)
	}
	s.restart()

	for range 100 {
		s.tick()
		s.checkHurry()
	}
	s.wantEverywhere(d.service)
	if s.model.returns[len(s.model.healthy)-1] == nil {
		s.Error("the model has not seen a return")
	}
	s.wantText(strings.Join(s.model.subjects[before:], "\n"), "for wave 3 of 3")
}

func TestReturnHasWavesWithoutSoaks(t *testing.T) {
	need.Tier(t, need.Slow)
	onBranches(t, func(s *simulation, d draft) {
		s.upgrades = true // with two branches, the new controller renders again in a second rollout
		d.image = s.newImage("")
		s.roll(d)
		d.bounds[ap].max = 40
		s.roll(d)

		d.image = 0
		s.wantText(s.plan(d).Steps[0].Do, "wave 1: return eu-1 to the earlier fleet file, without a soak")
		s.goBack(d)
		s.checkCapacity(d)

		d.image = 1
		s.wantNoWave(s.roll(d))
		s.wantText(fmt.Sprint(s.err), "the image 1.0.1 stays out: it was reverted by")

		// The repair is a return too, and does not bar the older image.
		d.attempt++
		s.goBack(d)
		d.image = 0
		d.attempt = 0
		s.goBack(d)
	})
}

func TestReturnGoesBackFurther(t *testing.T) {
	need.Tier(t, need.Slow)
	onBranch(t, "rendered", func(s *simulation, d draft) {
		for d.origin = 1; d.origin <= 2; d.origin++ {
			s.roll(d)
		}
		for _, d.origin = range []int{1, 0, 1} {
			s.goBack(d)
		}
	})
}

func TestHarmfulReturnStopsInFirstWave(t *testing.T) {
	need.Tier(t, need.Slow)
	onBranch(t, "rendered", func(s *simulation, d draft) {
		d.image = s.newImage("")
		s.roll(d)

		s.faults[0] = "gate@eu-1"
		got := s.roll(firstDraft())
		if strings.Count(got, "for wave") != 1 || !errors.Is(s.err, rollout.ErrReverted) {
			s.Errorf("got the commits %q and the error %v, want one wave and its rollback", got, s.err)
		}
		s.wantEverywhere(d.service)
	})
}

func TestReturnLeavesBrokenVersion(t *testing.T) {
	need.Tier(t, need.Slow)
	onBranch(t, "rendered", func(s *simulation, d draft) {
		d.origin = 1
		s.roll(d)

		for _, c := range s.clusters {
			c.users.LockedOut = true
			c.users.Users = 0
			c.users.Accepted = 0
		}
		s.goBack(firstDraft())
	})
}

func TestReturnCanBeRolledBackByHand(t *testing.T) {
	need.Tier(t, need.Slow)
	onBranches(t, func(s *simulation, d draft) {
		d.image = s.newImage("")
		s.roll(d)
		s.goBack(firstDraft())

		s.rollBackByHand()
		s.rest()
		s.wantEverywhere(d.service)
	})
}

func TestRollbackDoesNotUndoRunningRevert(t *testing.T) {
	need.Tier(t, need.Slow)
	onBranch(t, "rendered", func(s *simulation, d draft) {
		d.image = s.newImage("")
		s.roll(d)
		s.merge(firstDraft())
		s.until("wave 1: eu-1: moved")

		err := s.tryRollback(Rollback{})
		s.wantText(fmt.Sprint(err), "a revert of the last rollout (1.0.1) is at wave 1 of 3")
		s.rest()
		s.wantEverywhere(firstDraft().service)

		// The revert of that revert goes forward, so a rollback is what the operator expects.
		d.attempt++
		s.merge(d)
		s.until("wave 1: eu-1: moved")
		s.rollBackByHand()
		s.rest()
		s.wantEverywhere(firstDraft().service)
	})
}

// The refusal names a way that keeps the checks of the level and the addresses, and that way works.
func TestMergeUndoesRunningRevert(t *testing.T) {
	need.Tier(t, need.Slow)
	undo := func(s *simulation, older, newer draft, advice string) {
		s.roll(newer)
		s.merge(older)
		s.until("wave 1: eu-1: moved")
		s.wantText(fmt.Sprint(s.tryRollback(Rollback{})), advice)

		if newer.image != older.image {
			newer.attempt = older.attempt + 1
		}
		s.wantNoWave(s.roll(newer))
		s.wantEverywhere(newer.service)
		s.check(s.err)

		// The older fleet file is not barred.
		s.roll(older)
		s.wantEverywhere(older.service)
	}
	ofSetting := func(s *simulation, older draft) {
		newer := older
		newer.origin = 1
		undo(s, older, newer, "revert it on the branch main: it is then withdrawn")
	}
	ofImage := func(s *simulation, older draft) {
		newer := older
		newer.image = s.newImage("")
		undo(s, older, newer, "revert it on the branch main, with version.attempt: 1 in the same commit: it is then withdrawn")
	}

	t.Run("setting", func(t *testing.T) { onBranches(t, ofSetting) })
	t.Run("image", func(t *testing.T) { onBranches(t, ofImage) })
	t.Run("image with automation", func(t *testing.T) { withImageAutomation(t, ofImage) })
}

func TestUncheckedRollbackUndoesRunningRevert(t *testing.T) {
	need.Tier(t, need.Slow)
	onBranch(t, "rendered", func(s *simulation, d draft) {
		d.origin = 1
		s.roll(d)
		s.merge(firstDraft())
		s.until("wave 1: eu-1: moved")
		s.wantText(fmt.Sprint(s.tryRollback(Rollback{})), "a rollback would undo that revert")

		s.check(s.tryRollback(Rollback{Unchecked: true}))
		s.rest()
		s.wantEverywhere(d.service)
	})
}

func TestImageAutomationDoesNotStopReturn(t *testing.T) {
	need.Tier(t, need.Slow)
	withImageAutomation(t, func(s *simulation, d draft) {
		older := d
		d.image = s.newImage("")
		s.roll(d)

		s.goBack(older, d)
		s.wantText(fmt.Sprint(s.err), "the image 1.0.1 stays out")
		d.attempt++
		s.goBack(d)

		// Another change replaces the return, but still goes out with the older image.
		older.attempt = d.attempt
		s.merge(older)
		s.until("moved to")
		d.origin = 1
		s.roll(d)
		s.wantEverywhere(service{origin: 1})
	})
}

func TestFailedSettingHoldsNewImages(t *testing.T) {
	need.Tier(t, need.Slow)
	withImageAutomation(t, func(s *simulation, d draft) {
		d.lockout = true
		s.roll(d)

		for range 2 {
			d.image = s.newImage("")
			s.wantNoWave(s.roll(d))
		}
		s.wantText(fmt.Sprint(s.err), "the image 1.0.2 waits: the fleet file still has the change of settings that was rolled back")

		d.lockout = false
		s.roll(d)
		s.wantEverywhere(d.service)
	})
}

func TestReturnWaitsForQuorum(t *testing.T) {
	need.Tier(t, need.Slow)
	onBranch(t, "rendered", func(s *simulation, d draft) {
		d.image = s.newImage("")
		s.roll(d)

		s.clusters[ap].voters[0].dead = true
		s.merge(firstDraft())
		for range 20 {
			s.tick()
		}
		if got := s.clusters[eu].voters[0].image; got != 1 {
			s.Errorf("the voter of eu-1 has image %d, want 1", got)
		}

		s.clusters[ap].voters[0].dead = false
		s.rest()
		s.wantEverywhere(service{})
	})
}

func TestReturnBelowLevelIsRefused(t *testing.T) {
	need.Tier(t, need.Slow)
	onBranch(t, "rendered", func(s *simulation, d draft) {
		d.image = s.newImage("")
		s.roll(d)
		s.levels = rollout.Levels{Used: 5, Understood: 5}

		s.wantText(s.plan(firstDraft()).Refused.Error(), "core nodes use level 5")
		if got := s.roll(firstDraft()); got != "" || !errors.Is(s.err, rollout.ErrLevel) {
			s.Errorf("got the commits %q and the error %v, want only %v", got, s.err, rollout.ErrLevel)
		}
	})
}

func TestReturnAcrossReshapingSoaks(t *testing.T) {
	need.Tier(t, need.Slow)
	onBranch(t, "rendered", func(s *simulation, d draft) {
		d.image = s.newImage("")
		s.roll(d)

		s.remote.Pushed = func(_, _, _ string) error { return nil }
		repo := s.openRepo()
		for _, last := range []bool{false, true} {
			_, err := repo.CommitStep(s.Context(), rollout.Change{Subject: "a step", Trailers: rollout.Trailers{Title: titleMembers}}, last, time.Now())
			s.check(err)
		}

		s.wantText(s.plan(firstDraft()).Steps[0].Do, "wave 1: update eu-1")
	})
}

func TestFailedImageStaysOut(t *testing.T) {
	need.Tier(t, need.Slow)
	for name, fail := range map[string]func(*simulation, draft){
		"by the gate": func(s *simulation, d draft) {
			s.faults[d.image] = "gate@eu-1"
			s.roll(d)
			s.faults[d.image] = ""
		},
		"by hand": func(s *simulation, d draft) {
			s.roll(d)
			s.rollBackByHand()
		},
		"by a revert during its rollout": func(s *simulation, d draft) {
			s.merge(d)
			s.until("soaking")
			s.roll(firstDraft())
		},
	} {
		t.Run(name, func(t *testing.T) {
			onBranches(t, func(s *simulation, d draft) {
				d.image = s.newImage("")
				fail(s, d)

				d.origin = 1
				s.wantText(s.plan(d).Refused.Error(), "version.digest: the image 1.0.1 stays out")
				s.wantNoWave(s.roll(d))
				s.wantText(fmt.Sprint(s.err), "raise version.attempt")

				d.attempt++
				s.roll(d)
				s.wantEverywhere(d.service)
			})
		})
	}
}

func TestAgainRetriesImageOnce(t *testing.T) {
	need.Tier(t, need.Slow)
	onBranch(t, "rendered", func(s *simulation, d draft) {
		d.image = s.newImage("edge@eu-1")
		s.roll(d)

		d.origin = 1
		s.merge(d)
		s.restart()
		s.watcher.Options.Again = true
		s.rest()
		if records, _ := s.watcher.Repo.Rollouts(); len(records) != 2 {
			s.Errorf("got %d rollouts, want 2", len(records))
		}

		d.origin = 0
		s.wantNoWave(s.roll(d))
	})
}

func TestCorrectedSettingDoesNotRetryImage(t *testing.T) {
	need.Tier(t, need.Slow)
	onBranches(t, func(s *simulation, d draft) {
		d.image = s.newImage("")
		d.lockout = true
		s.roll(d)
		s.wantEverywhere(service{})

		d.lockout = false
		s.wantNoWave(s.roll(d))
		s.wantText(fmt.Sprint(s.err), "raise version.attempt")

		d.attempt++
		s.roll(d)
		s.wantEverywhere(d.service)
	})
}

func TestRunningImageIsNotBarred(t *testing.T) {
	need.Tier(t, need.Slow)
	onBranch(t, "rendered", func(s *simulation, d draft) {
		d.lockout = true
		s.roll(d)
		d.bounds[ap].max = 40
		d.bounds[us].max = 10
		s.wantNoWave(s.roll(d))

		d.lockout = false
		d.origin = 1
		s.roll(d)
		s.wantEverywhere(d.service)
	})
}

// withImageAutomation is onBranches for a fleet with flux.images.
func withImageAutomation(t *testing.T, story func(s *simulation, d draft)) {
	t.Helper()
	for _, branch := range []string{"main", "rendered"} {
		t.Run(branch, func(t *testing.T) { onBranchWithImages(t, branch, story) })
	}
}

func onBranchWithImages(t *testing.T, branch string, story func(s *simulation, d draft)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		s := newSimulation(t, 1, branch)
		d := firstDraft()
		d.fluxImages = true
		s.start(d)
		story(s, d)
	})
}

func TestImageAutomationDoesNotBlockChanges(t *testing.T) {
	need.Tier(t, need.Slow)
	withImageAutomation(t, func(s *simulation, d draft) {
		d.image = s.newImage("gate@eu-1")
		s.roll(d)
		s.faults[d.image] = ""

		d.origin = 1
		plan := s.plan(d)
		s.wantText(strings.Join(plan.Lines(), "\n"), "note: the image 1.0.1 stays out")
		s.wantText(strings.Join(plan.Lines(), "\n"), "wave 1: update eu-1")

		// With one branch, the first wave commits the healthy image, and Flux writes the failed one again.
		s.merge(d)
		s.until("soaking")
		s.restart()
		s.roll(d)
		s.wantEverywhere(service{origin: 1})
		s.wantText(fmt.Sprint(s.err), "raise version.attempt")

		d.origin = 0
		s.roll(d)
		s.wantEverywhere(service{})

		d.attempt++
		s.roll(d)
		s.wantEverywhere(d.service)
	})
}

func TestImageAutomationRetriesNothing(t *testing.T) {
	need.Tier(t, need.Slow)
	withImageAutomation(t, func(s *simulation, d draft) {
		d.image = s.newImage("")
		d.lockout = true
		s.roll(d)

		rewritten := s.wanted()
		rewritten.image = d.image
		s.wantNoWave(s.roll(rewritten))
		s.wantEverywhere(service{})
		s.wantText(fmt.Sprint(s.err), "the image 1.0.1 stays out")

		if records, _ := s.watcher.Repo.Rollouts(); len(records) != 1 {
			s.Errorf("got %d rollouts, want 1", len(records))
		}
	})
}

func TestRevertedRolloutIsCalledWithdrawn(t *testing.T) {
	need.Tier(t, need.Slow)
	onBranch(t, "rendered", func(s *simulation, d draft) {
		d.origin = 1
		s.merge(d)
		s.until("soaking")
		s.wantText(s.roll(firstDraft()), "fleet: 1.0.0 was withdrawn from eu-1")
	})
}

func TestReturnWithoutCoreNeedsProofOfLevel(t *testing.T) {
	need.Tier(t, need.Slow)
	for name, c := range map[string]struct {
		understood int // by the new image
		after      time.Duration
		settings   string
		returns    bool
	}{
		"the level may have risen":     {understood: 5, after: 2 * time.Hour},
		"the image has no newer level": {understood: 4, after: 2 * time.Hour, returns: true},
		"it is too early for a rise":   {understood: 5, returns: true},
		"the level may rise at once":   {understood: 5, settings: "core: {config: {level_after: 0s}}\n"},
	} {
		t.Run(name, func(t *testing.T) {
			onBranch(t, "rendered", func(s *simulation, d draft) {
				d.image = s.newImage("")
				d.more = c.settings
				s.merge(d)
				s.until("soaking")
				s.levels.Understood = c.understood
				s.rest()

				time.Sleep(c.after)
				s.levels = rollout.Levels{}
				s.roll(firstDraft())
				if !c.returns {
					s.wantEverywhere(d.service)
					s.wantText(fmt.Sprint(s.err), "no core node reports its level")

					// The controller asks again without a new commit.
					s.levels = rollout.Levels{Used: 4, Understood: 5}
					s.rest()
				}
				s.wantEverywhere(service{})
			})
		})
	}
}

func TestHarmDuringPeakIsComparedAgain(t *testing.T) {
	need.Tier(t, need.Slow)
	onBranches(t, func(s *simulation, d draft) {
		d.image = s.newImage("")
		s.merge(d)
		s.until("wave 1 is healthy; soaking")

		s.clusters[eu].users.Users *= 3
		s.clusters[eu].users.Failed = 10
		s.rest()

		s.wantText(strings.Join(s.model.subjects, "\n"), "was withdrawn from eu-1")
		s.wantEverywhere(d.service)
	})
}

func TestWaveWaitsForSecret(t *testing.T) {
	need.Tier(t, need.Slow)
	onBranch(t, "rendered", func(s *simulation, d draft) {
		d.image = s.newImage("")
		s.merge(d)
		s.until("moved to")

		s.clusters[eu].noSecret = true
		s.clusters[eu].edge.Message = "it needs a Secret"
		for range time.Hour / tickLength {
			s.tick()
		}
		s.wantText(s.waits, "eu-1: barrage-edge: it needs a Secret")

		s.clusters[eu].noSecret = false
		s.rest()
		s.wantEverywhere(d.service)
	})
}

func TestRollbackKeepsAddressesThatCoreUses(t *testing.T) {
	need.Tier(t, need.Slow)
	for fault, want := range map[string]string{"gate@eu-1": "1.0.1 stays, because it cannot be rolled back", "core@eu-1": "was rolled back from eu-1"} {
		onBranch(t, "rendered", func(s *simulation, d draft) {
			d.image = s.newImage(fault)
			d.balanced = true
			s.wantText(s.roll(d), want)
		})
	}
}
