// Package gate decides whether a rollout's clusters are as healthy as before. Health is what "barrage status" says: the measure
// of service from package experience, and the problems from package problem. It adds only the restarts of containers. It
// compares with the time before a wave, and with the regions that have not changed.
//
// The package is pure. See docs/adr/0096-the-gate-compares.md.
package gate

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/barrage-im/barrage/protocol/cluster/experience"
	"github.com/barrage-im/barrage/protocol/cluster/problem"
)

// Rules are the settings of a wave's gate. A bound of zero is no bound.
type Rules struct {
	Errors     float64       // percent of publishes
	Latency    time.Duration // of the 99th percentile
	Reconnects float64       // percent of connections a minute
	Canary     bool

	AllowLockout bool
}

func (r Rules) hasBounds() bool { return r.Errors > 0 || r.Latency > 0 || r.Reconnects > 0 }

// A Phase says how far a rollout has come in a cluster.
type Phase int

// The phases.
const (
	Unchanged Phase = iota // no wave has moved it
	Updating               // it has moved, but is not ready
	Changed
)

// A Reading is the state of one cluster.
type Reading struct {
	Cluster string
	Region  string
	Rules   Rules // of its wave

	Phase  Phase
	Commit string // that has moved it
	// Before is the Verdict.Before that was recorded with that commit. If an unchanged cluster has one, it still runs a change
	// that is being rolled back, and keeps that change's baseline.
	Before string
	// Withdrawn is the Verdict.Before of an attempt that has just been withdrawn. Problems that it lacks may be that attempt's aftermath.
	Withdrawn string
	// RepeatsAfter is the evidence against that attempt, if it is rolled back and its version is next. If that names a listed
	// problem, the wave waits for watchLength, because only time shows whether the old version gets the problem too.
	RepeatsAfter string

	Hurry bool // the rollout goes back, so an older problem does not pause it

	Passed     bool // a later wave has moved, which a new Judge could not know
	ChangesAPI bool // Commit gives back ends another route to the server API

	Unreachable bool // so its phase is a guess

	Edges    map[string]Sample // by an id that no other pod has
	Unread   int               // further edges, for which those stand
	OldEdges bool              // edges that the wave replaces still have clients
	Err      error             // why the reading is incomplete

	Problems []problem.Item      // of the whole service; nil: they could not be read, or its release does not serve them
	Restarts map[string]Restarts // by an id that no other pod has
}

func (r Reading) runsChange() bool { return r.Phase != Unchanged || r.Before != "" }

// A Verdict is the result for one cluster. It converts to rollout.Gate.
type Verdict struct {
	Known     bool     // there are enough measurements
	Broken    []string // the reasons to roll back
	Figures   string   // what was measured or is missing, for people
	BlockedBy string   // why the rollout must not go on just now; a soak continues meanwhile
	Before    string   // of an unchanged cluster: the baselines of all such clusters, on one line

	Unproven bool // Broken may have another cause than the change
	InOutage bool // that cause is an outage which harms users, so a second attempt would take their harm as its baseline
	Missing  bool // it is not Known, although nothing seems wrong: Figures says what cannot be measured
}

// A CanaryFunc returns what has happened to the canary messages that a region has sent since a time.
type CanaryFunc func(region string, since time.Time) CanaryResult

// A CanaryResult converts from canary.Result.
type CanaryResult struct {
	Known       bool // enough messages were delivered
	Figures     string
	Faults      []string // messages were lost or duplicated, for which there is no excuse
	Delays      []string // messages were late or refused
	Connections int      // that the canary has to the region's edges
	Sent        int
	Retries     int // attempts that were refused through the service's fault
}

// A Judge evaluates the clusters of one rollout. The zero value is ready to use. What it must know about the time
// before a wave comes with the readings, so a new Judge can take over at any time.
type Judge struct {
	histories map[string]*history // by cluster
	trials    map[string]*trial   // by cluster

	// calmSince is when a cluster was last being updated. A room's leader can be in any region, so an update
	// delays messages everywhere for a moment.
	calmSince time.Time

	outage lastOutage
}

// A round is one call of Observe.
type round struct {
	now       time.Time
	canary    CanaryFunc
	calmSince time.Time
	disturbed bool                  // a cluster is being updated
	controls  map[string][]*history // the clusters of the regions that have not changed, by region
	outage    string                // see lastOutage.current
}

// Observe takes a reading of every cluster, and returns their verdicts by name. canary is nil if none runs.
func (j *Judge) Observe(now time.Time, readings []Reading, canary CanaryFunc) map[string]Verdict {
	r := j.record(now, readings, canary)

	verdicts := map[string]Verdict{}
	before := r.baselines(readings, j.histories)
	for _, reading := range readings {
		h := j.histories[reading.Cluster]
		t := j.trials[reading.Cluster]
		if t != nil && t.commit != reading.Commit {
			t = nil
		}

		switch {
		case reading.Phase == Unchanged:
			verdicts[reading.Cluster] = Verdict{BlockedBy: h.baselineMissing(r.outage), Before: before}
		case t == nil && reading.Phase == Updating:
			// While pods are being replaced, errors of clients say nothing about the change.
		case t == nil:
			t = newTrial(h, now)
			j.trials[reading.Cluster] = t
			fallthrough
		default:
			verdicts[reading.Cluster] = t.verdict(r, h)
		}
	}
	return verdicts
}

// record adds the readings to the histories.
func (j *Judge) record(now time.Time, readings []Reading, canary CanaryFunc) *round {
	if j.histories == nil {
		j.histories = map[string]*history{}
		j.trials = map[string]*trial{}
	}
	if canary == nil {
		canary = func(string, time.Time) CanaryResult { return CanaryResult{Figures: "no canary runs"} }
	}

	r := &round{now: now, canary: canary, controls: map[string][]*history{}}
	changedRegions := map[string]bool{}
	isChangeRunning := slices.ContainsFunc(readings, Reading.runsChange)
	for _, reading := range readings {
		if j.histories[reading.Cluster] == nil {
			j.histories[reading.Cluster] = &history{}
		}
		j.histories[reading.Cluster].add(now, reading, canary(reading.Region, now).Connections)
		j.histories[reading.Cluster].noteOlderCases(now, isChangeRunning)
		j.outage.note(now, &j.histories[reading.Cluster].troubles)

		if reading.Phase != Unchanged {
			changedRegions[reading.Region] = true
		}

		// A cluster that has been ready, or cannot be reached, must not suspend the checks of the others for as long as that lasts.
		t := j.trials[reading.Cluster]
		wasReady := t != nil && t.commit == reading.Commit
		if reading.Phase == Updating && !wasReady && !reading.Unreachable {
			r.disturbed = true
			j.calmSince = now
		}
	}
	r.calmSince = j.calmSince
	r.outage = j.outage.current(now)

	for _, reading := range readings {
		h := j.histories[reading.Cluster]
		if r.disturbed {
			delete(h.symptoms, experience.Slow)
			delete(h.symptoms, experience.Late)
			h.troubles.renewPatience()
		}
		if !changedRegions[reading.Region] && reading.Err == nil && !h.drained {
			r.controls[reading.Region] = append(r.controls[reading.Region], h)
		}
	}
	return r
}

// baselines returns the value of Verdict.Before.
func (r *round) baselines(readings []Reading, histories map[string]*history) string {
	var ofEarlierWaves []map[string]*baseline
	for _, reading := range readings {
		if reading.Phase != Unchanged {
			ofEarlierWaves = append(ofEarlierWaves, parseBaselines(reading.Before))
		}
	}

	byCluster := map[string]*baseline{}
	for _, reading := range readings {
		if reading.Phase != Unchanged {
			continue
		}
		for _, earlier := range ofEarlierWaves {
			histories[reading.Cluster].recallCases(earlier[reading.Cluster])
		}

		// What a change has broken must not count as an older problem of the next one, which may have the same fault.
		if earlier := parseBaselines(reading.Before)[reading.Cluster]; earlier != nil {
			byCluster[reading.Cluster] = earlier
		} else if len(reading.Edges) > 0 || len(histories[reading.Cluster].troubles.keys()) > 0 {
			byCluster[reading.Cluster] = r.baseline(histories[reading.Cluster])
		}
	}
	if len(byCluster) == 0 {
		return ""
	}

	text, _ := json.Marshal(byCluster) // it has only finite numbers and strings
	return string(text)
}
