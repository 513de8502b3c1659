package controller

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/barrage-im/barrage/fleet/gitops/quorum"
	"github.com/barrage-im/barrage/fleet/gitops/rollout"
	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// Each seed draws a fleet, and then merges, reverts, images, typos, lockouts, changes of capacity, dead voters,
// older problems, unreachable clusters, lost responses and restarts of the controller. make test-rollouts runs more seeds.
func TestRandomHistories(t *testing.T) {
	need.Tier(t, need.Slow)
	seeds, err := rig.ParseSeeds(cmp.Or(os.Getenv("BARRAGE_SEEDS"), "1-3"))
	if err != nil {
		t.Fatal(err)
	}

	ends := map[string]int{}
	for _, seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := drawSimulation(t, seed)
				for range 200 {
					s.disturb()
					s.tick()
					s.checkHurry()
				}
				s.settle()

				// Whatever has happened, a good version still gets through.
				last := s.merged[len(s.merged)-1]
				last.image = s.newImage("")
				last.lockout = false
				last.origin += 1000 // settings that have failed would hold the image
				s.merge(last)
				s.settle()
				if s.clusters[0].runs.image != last.image {
					t.Errorf("%+v runs, want %+v", s.clusters[0].runs, last)
				}

				records, _ := s.watcher.Repo.Rollouts()
				for _, rec := range records {
					ends[fmt.Sprintf("finished: %t, rolled back: %t, failed: %t, unproven: %t", rec.Done != "", rec.Reverting != "", rec.Failed, rec.Unproven)]++
				}
			})
		})
	}
	t.Log(ends)
}

func drawSimulation(t *testing.T, seed uint64) *simulation {
	t.Helper()
	s := newSimulation(t, seed, "")
	s.branch = oneOf(s, "main", "rendered", "rendered")
	s.shown = s.chance(2)
	if s.chance(2) {
		s.setClusters("eu-1", "us-1", "us-2", "ap-1", "ap-2")
		s.shards = []quorum.Shard{{Voters: []string{"eu-1-0", "us-1-0", "us-2-0", "ap-1-0", "ap-2-0"}}, {ID: 1, Voters: []string{"eu-1-0", "us-1-0", "us-2-0"}}}
	}
	if large := oneOf(s, -1, -1, 0, 1); large >= 0 {
		s.addVoters(s.clusters[large])
	}

	first := firstDraft()
	first.fluxImages = seed%3 == 0
	s.start(first)
	s.calm = false
	s.checksBlame = true
	s.upgrades = true
	return s
}

// maybeMerge sometimes merges one change or two. People merge more often when the controller has nothing to do.
func (s *simulation) maybeMerge(oneIn int) {
	if s.calm || !s.chance(oneIn) {
		return
	}

	d := s.merged[len(s.merged)-1]
	if healthy := s.model.healthy; len(healthy) > 1 && s.model.current == nil && s.chance(3) {
		d.service = healthy[len(healthy)-2].service // reverts the last finished rollout, and keeps the capacity
	} else {
		s.edit(&d)
	}
	if s.chance(4) {
		s.edit(&d)
	}

	s.maybeBeginBacklog()
	s.merge(d)
}

// edit draws a change of a fleet file.
func (s *simulation) edit(d *draft) {
	index := s.random.IntN(len(s.clusters))
	cluster := s.clusters[index].name
	voter := oneOf(s, s.allVoters()...).name
	edges := &d.bounds[index]

	switch oneOf(s, "good", "good", "good", "bad", "bad", "unhealthy", "unhealthy", "unhealthy", "origin", "local", "lockout", "revert", "raise", "raise", "event", "lower", "retry", "typo") {
	case "good":
		d.image = s.newImage("")
		d.lockout = d.lockout && d.fluxImages // automation corrects no setting
	case "bad":
		d.image = s.newImage(oneOf(s, "core@"+cluster, "core@"+voter, "core@"+voter, "edge@"+cluster, "gate@"+cluster))
	case "unhealthy":
		d.image = s.newImage(oneOf(s, healthFaults...) + "@" + cluster)
	case "origin":
		d.origin++
	case "local":
		d.local++
	case "lockout":
		d.lockout = !d.lockout
	case "revert":
		*d = s.merged[max(len(s.merged)-2, 0)]
	case "raise":
		edges.max += 10
		edges.min += s.random.IntN(2)
	case "event":
		d.event = 1000 * s.random.IntN(4)
	case "lower":
		edges.max = max(edges.max-5, edges.min)
	case "retry":
		d.attempt++
	case "typo":
		d.invalid = true
	}
}

func (s *simulation) disturb() {
	if s.waits == "" {
		s.maybeMerge(5)
	} else {
		s.maybeMerge(50)
	}

	if s.chance(25) {
		if s.branch == "main" && s.chance(3) { // without a controller, people upgrade the command
			s.release = 1 - s.release
		}
		s.restart()
	}

	// A rollout cannot know of a failure after its commit.
	applied := !slices.ContainsFunc(s.clusters, func(c *simulatedCluster) bool {
		return s.folder(s.head(), c).core != c.template || s.folder(c.fetched, c).core != c.template || c.updating()
	})
	flips := func(faulty bool) bool { return faulty && s.chance(15) || s.chance(250) }
	for _, c := range s.clusters {
		for _, v := range c.voters {
			if flips(v.dead) && applied && (v.dead || s.hasApplied(c)) {
				v.dead = !v.dead
				s.Log(v.name, "is dead:", v.dead)
			}
		}
		if flips(c.unreachable) {
			c.unreachable = !c.unreachable
		}
	}
	s.disturbHealth(flips)
}

// settle repairs everything. The fleet must come to rest with one good version: the wanted one, unless that has failed.
func (s *simulation) settle() {
	s.calm = true
	for _, c := range s.clusters {
		c.unreachable = false
		c.hasOlderProblem = false
		c.backlogSince = time.Time{}
		c.lacksMachines = false
		c.fetched = s.head()
		s.reconcile(c)
		for _, v := range c.voters {
			v.dead = false
		}
	}
	if s.wanted().invalid {
		s.merge(s.merged[len(s.merged)-1])
	}
	s.rest()

	// The controller may refuse only a fleet file whose image has been rolled back or reverted at some time, or is held.
	wanted := s.wanted()
	_, reverted := s.model.barred[wanted.image]
	refused := errors.Is(s.err, rollout.ErrReverted) && (s.model.undone[wanted.image] || reverted || s.isHeld(wanted))
	healthy := s.model.healthy[len(s.model.healthy)-1]
	for i, c := range s.clusters {
		switch files := s.folder(s.head(), c); {
		case !s.runs(c, s.head()):
			s.Fatalf("%s does not run the newest commit: %+v", c.name, c)
		case c.runs != healthy.in(c.name):
			s.Fatalf("%s runs %+v, want %+v like the others", c.name, c.runs, healthy)
		case !refused && (c.runs != wanted.in(c.name) || files.bounds != wanted.bounds[i]):
			s.Fatalf("%s has %+v, but Git asks for %+v; the controller says: %v", c.name, files, wanted, s.err)
		}
	}
}

// isHeld reports whether an image may wait for a change of the settings. A lowered bound counts as one.
func (s *simulation) isHeld(d draft) bool {
	healthy := s.model.healthy[len(s.model.healthy)-1].service
	healthy.image = d.image

	differs := d.service != healthy
	for i, c := range s.clusters {
		differs = differs || s.folder(s.head(), c).bounds != d.bounds[i]
	}
	return d.fluxImages && differs && strings.Contains(s.err.Error(), "still has the change of settings")
}
