package controller

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// A change may cause the peak that excuses its harm, for example if it removes a limit.
func TestUnprovenChangeIsRetriedOnce(t *testing.T) {
	need.Tier(t, need.Slow)
	onBranch(t, "rendered", func(s *simulation, d draft) {
		d.image = s.newImage("gate@eu-1")
		s.merge(d)
		for range time.Hour / tickLength {
			if c := s.clusters[eu]; c.runs == d.service {
				c.users.Accepted = 100
			}
			s.tick()
		}

		if records, _ := s.watcher.Repo.Rollouts(); len(records) != 2 {
			s.Errorf("got %d rollouts, want 2", len(records))
		}
		s.wantEverywhere(service{})
		s.wantText(fmt.Sprint(s.err), "raise version.attempt")
	})
}

func TestUnprovenChangeThatStaysDoesNotSpread(t *testing.T) {
	need.Tier(t, need.Slow)
	onBranch(t, "rendered", func(s *simulation, d draft) {
		d.image = s.newImage("")
		d.balanced = true
		s.merge(d)
		s.until("wave 1 is healthy; soaking")

		s.clusters[eu].users.Users *= 3
		s.clusters[eu].users.Failed = 10
		s.rest()

		if got := s.clusters[us].runs.image; got != 0 {
			s.Errorf("us-1 runs image %d, want 0", got)
		}
		s.wantText(fmt.Sprint(s.err), "has failed, and it cannot be rolled back")
	})
}

func TestRollbackWaitsForClusterWithNewAddresses(t *testing.T) {
	need.Tier(t, need.Slow)
	onBranch(t, "rendered", func(s *simulation, d draft) {
		d.image = s.newImage("")
		d.balanced = true
		s.merge(d)
		s.until("wave 1 is healthy; soaking")

		s.clusters[eu].unreachable = true
		d.origin = 1
		s.merge(d)
		s.tick()
		if subjects := strings.Join(s.model.subjects, "\n"); strings.Contains(subjects, "begin to roll back") {
			s.Fatalf("got the commits %q, want no rollback", subjects)
		}

		s.clusters[eu].unreachable = false
		s.tick()
		s.wantText(strings.Join(s.model.subjects, "\n"), "1.0.1 stays, because it cannot be rolled back")
	})
}
