package controller

import (
	"fmt"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/gitops/rollout"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// With one branch, Flux writes the failed image into the fleet file between the steps of a reshaping.
func TestReshapingDoesNotReadmitFailedImage(t *testing.T) {
	need.Tier(t, need.Slow)
	onBranchWithImages(t, "main", func(s *simulation, d draft) {
		d.image = s.newImage("gate@eu-1")
		s.roll(d)

		// The changed setting stands for the new nodes or disks.
		d.origin = 1
		amended := d
		amended.image = 0
		s.roll(d)

		s.remote.Pushed = func(_, _, _ string) error { return nil }
		step := func(c rollout.Change, last bool) {
			c.Subject = "a step"
			c.Trailers = rollout.Trailers{Title: titleMembers, Version: "the goal"}
			_, err := s.openRepo().CommitStep(s.Context(), c, last, time.Now())
			s.check(err)
		}
		step(rollout.Change{Edits: map[string][]byte{rollout.FleetFile: s.fleetFile(amended)}}, false)
		s.merge(d)
		step(rollout.Change{}, false)
		step(rollout.Change{}, true)

		s.remote.Pushed = s.checkCommit
		s.rest()
		s.wantEverywhere(amended.service)
		s.wantText(fmt.Sprint(s.err), "the image 1.0.1 stays out")
	})
}

// A pipeline that runs the command after each push would take turns with Flux forever.
func TestCommandDoesNotUndoImageAutomation(t *testing.T) {
	need.Tier(t, need.Slow)
	onBranchWithImages(t, "main", func(s *simulation, d draft) {
		d.image = s.newImage("gate@eu-1")
		s.roll(d)
		s.merge(d)
		before := s.head()

		text := s.fleetFile(d)
		f, err := spec.Parse(rollout.FleetFile, text)
		s.check(err)
		runner := &Runner{Options: s.watcher.Options, Repo: s.openRepo(), Fleet: f, Text: text, Dir: s.TempDir(), Logf: s.Logf}
		s.check(runner.Run(s.Context()))

		if s.head() != before {
			s.Errorf("got the commit %q, want none", s.model.subjects[len(s.model.subjects)-1])
		}
		s.wantText(fmt.Sprint(runner.LeftOut()), "the image 1.0.1 stays out")
	})
}
