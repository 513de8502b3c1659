package controller

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/barrage-im/barrage/fleet/gitops/gate"
	"github.com/barrage-im/barrage/protocol/cluster/problem"
)

// healthFaults are the faults of an image with which all parts become ready. With crash@us-1, the containers of the edges in us-1
// restart every 12 s. With unfiltered, status lists a problem. With cutoff, Flux fetches nothing more. With silent, the
// edges cannot be measured.
var healthFaults = []string{"crash", "unfiltered", "cutoff", "silent"}

const backlogListedAfter = 2 * time.Minute

func (s *simulation) readHealth(reading *gate.Reading) {
	c := s.cluster(reading.Cluster)
	c.users.Problems = nil
	for _, other := range s.clusters {
		if s.faults[other.runs.image] == "unfiltered@"+other.name {
			c.users.Problems = append(c.users.Problems, problem.Item{Kind: problem.FilterRefused, Region: other.region()})
		}
		if other.hasOlderProblem {
			c.users.Problems = append(c.users.Problems, problem.Item{Kind: problem.CertificateExpires, Region: other.region()})
		}
		if since := other.backlogSince; !since.IsZero() && time.Since(since) >= backlogListedAfter {
			c.users.Problems = append(c.users.Problems, problem.Item{Kind: problem.WebhookBehind, Subject: "webhook of " + other.name, SinceMs: since.UnixMilli()})
		}
		if slices.ContainsFunc(other.voters, func(v *simulatedVoter) bool { return v.dead }) {
			c.users.Problems = append(c.users.Problems, problem.Item{Kind: problem.ReplicaMissing, Region: other.region()})
		}
	}

	if s.faults[c.runs.image] == "silent@"+c.name {
		reading.Err = errors.New("no edge responds")
		return
	}
	c.users.Read(time.Now(), reading)
}

func (s *simulation) isCutOff(c *simulatedCluster) bool { return s.cutsOff(c.fetched, c) }

func (s *simulation) cutsOff(commit string, c *simulatedCluster) bool {
	return s.faults[s.folder(commit, c).edge.image] == "cutoff@"+c.name
}

// mayFetch also plays the person who runs bootstrap some time after the rollback.
func (s *simulation) mayFetch(c *simulatedCluster) bool {
	return !s.isCutOff(c) || !s.cutsOff(s.head(), c) && s.chance(3)
}

// hasApplied reports whether a cluster has been ready with the files that Git has for it.
func (s *simulation) hasApplied(c *simulatedCluster) bool {
	revision := s.branch + "@sha1:" + s.head()
	return c.core.Applied == revision && c.edge.Applied == revision
}

// disturbHealth begins and ends problems that no change has caused.
func (s *simulation) disturbHealth(flips func(faulty bool) bool) {
	for _, c := range s.clusters {
		if flips(c.hasOlderProblem) && (c.hasOlderProblem || s.isIdle()) {
			c.hasOlderProblem = !c.hasOlderProblem
			s.Log(c.name, "has an older problem:", c.hasOlderProblem)
		}
		if !c.backlogSince.IsZero() && flips(true) {
			c.backlogSince = time.Time{}
			s.Log(c.name, "has worked off its backlog")
		}
		if flips(c.lacksMachines) && (c.lacksMachines || s.hasApplied(c)) {
			c.lacksMachines = !c.lacksMachines
			s.Log(c.name, "lacks machines:", c.lacksMachines)
		}
	}
}

// maybeBeginBacklog is called before a merge. It gives the first cluster a problem that status lists only during its wave.
func (s *simulation) maybeBeginBacklog() {
	if c := s.clusters[0]; c.backlogSince.IsZero() && s.chance(3) && s.isIdle() {
		c.backlogSince = time.Now().Add(-backlogListedAfter / 2)
		s.Log(c.name, "has a backlog that is not listed yet")
	}
}

// isIdle reports whether an older problem may begin. One that begins with a wave cannot be told from one that the wave brings.
func (s *simulation) isIdle() bool {
	return s.model.current == nil && s.watcher.Repo.Unfinished() == nil
}

// checkBlame checks that only a change with a fault fails. d is the fleet file of the rollout.
func (s *simulation) checkBlame(d draft, message string) {
	isGood := s.faults[d.image] == "" && !d.lockout
	if isGood && strings.Contains(message, "Fleet-Cause: failed") && s.checksBlame {
		s.Fatalf("the good change %+v has failed:\n%s", d, message)
	}
}
