package rollout

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// A Blame says how far a reason to roll back is the change's fault. That decides what becomes of the change.
type Blame int

// The degrees of blame, from the weakest.
const (
	BlameOther   Blame = iota // the cause is older: the rollout begins again, up to maxAttempts
	BlameUnclear              // the cause may be another one: it begins again, but only once
	BlameUnknown              // it could not be measured, or only during an outage: it waits for a person, but its image is not barred
	BlameChange               // it has failed
)

// maxAttempts bounds the rollouts of one fleet file in a row. Each restarts the edges twice.
const maxAttempts = 3

// attempts returns how often a rollout may be tried if it ends with this blame.
func (b Blame) attempts() int { return [...]int{maxAttempts, 2, 1, 1}[b] }

// A failure is a reason to roll back.
type failure struct {
	text  string
	blame Blame
}

// cutOffRemedy says how a cluster that cannot fetch gets a rollback.
const cutOffRemedy = "if a change has caused that, barrage fleet bootstrap repairs the cluster"

// findFailures returns the reasons to roll back the moved waves.
func findFailures(p Plan, moved []Moved, seen map[string]Observation, now time.Time) (found []failure) {
	for _, m := range moved {
		for _, cluster := range p.clusters(m) {
			c := movedCluster{
				Observation: seen[cluster], name: cluster, move: m, waveClusters: p.Waves[m.Wave].Clusters,
				failedBefore: slices.Contains(m.FailingBefore, cluster), timeout: p.Timeout, now: now,
			}

			var ofCluster []failure
			if c.Known { // otherwise it is neither healthy nor failed
				ofCluster = slices.Concat(c.sourceFailures(seen), c.partFailures(), c.gateFailures())
			}

			// If the region of a wave that has passed is lost, a rollback would only restart the edges that have taken its clients.
			if c.Known || m.Wave == moved[len(moved)-1].Wave {
				ofCluster = append(ofCluster, c.measurementFailures()...)
			}

			for _, f := range ofCluster {
				found = append(found, failure{cluster + ": " + f.text, f.blame})
			}
		}
	}
	return found
}

// A movedCluster is the state of a cluster, with the commit that has moved it.
type movedCluster struct {
	Observation

	name         string
	move         Moved
	waveClusters []string
	failedBefore bool
	timeout      time.Duration
	now          time.Time
}

func (c movedCluster) hasRevision(revision string) bool {
	return slices.Contains(c.move.Revisions, revision)
}

// lasts reports whether something has been true for longer than a limit, since the move.
func (c movedCluster) lasts(since time.Time, limit time.Duration) bool {
	return !since.IsZero() && min(c.now.Sub(since), c.now.Sub(c.move.At)) > limit
}

// sourceFailures reports a cluster that has fetched the change, and nothing since. No rollback can reach it.
func (c movedCluster) sourceFailures(all map[string]Observation) []failure {
	if !c.hasRevision(c.Fetched) || !c.lasts(c.CutOffSince, applyTimeout) {
		return nil
	}

	// The cause may also be the Git server, or a token that has expired.
	blame := BlameUnclear
	if slices.Contains(c.move.ChangesFlux, c.name) {
		blame = BlameChange
	}
	for cluster, other := range all {
		if other.CutOff != "" && !slices.Contains(c.waveClusters, cluster) {
			blame = BlameUnclear
		}
	}
	return []failure{{"Flux cannot fetch since the change: " + c.CutOff + "; " + cutOffRemedy, blame}}
}

// partFailures returns the reasons to roll back that Flux reports.
func (c movedCluster) partFailures() (found []failure) {
	timeoutStart := c.move.At
	if c.UnsuspendedSince.After(timeoutStart) {
		timeoutStart = c.UnsuspendedSince
	}
	timedOut := c.now.Sub(timeoutStart) > c.timeout

	blame := BlameChange
	var excuse string
	switch {
	case c.failedBefore:
		blame = BlameOther
		excuse = "; a part was failing there before the wave"
	case c.CutOff != "" && !c.hasRevision(c.Fetched):
		blame = BlameOther
		excuse = "; Flux has not fetched the change: " + c.CutOff
	}

	for _, p := range c.Parts {
		wasReady := c.hasRevision(p.Applied) // Flux sets Applied only after the part was ready
		failedHere := c.hasRevision(p.Attempted) && p.Failed && p.Observed == p.Generation
		failingFor := p.failingFor(timeoutStart, c.now)

		switch {
		case p.Suspended:
			// A part that was suspended by hand is waited for, and never causes a rollback.
		case wasReady && failedHere && !p.NoAddress:
			// One pending pod in a peak, or one dead machine, is enough for this. A rollback would restart the edges on top of that.
			if failingFor > c.timeout {
				found = append(found, failure{fmt.Sprintf("%s was ready, but has been failing for %s: %s", p.Name, c.timeout, p.Message), BlameUnclear})
			}
		case failedHere && (!p.MayPass || failingFor >= applyTimeout):
			found = append(found, failure{fmt.Sprintf("%s failed at %s: %s%s", p.Name, p.Attempted, p.Message, excuse), blame})
		case p.NoAddress && failingFor > c.timeout:
			found = append(found, failure{fmt.Sprintf("%s is not ready after %s: %s%s", p.Name, c.timeout, p.Message, excuse), blame})
		case timedOut && !wasReady:
			found = append(found, failure{fmt.Sprintf("%s is not ready %s after its move: has applied %s, tried %s: %s%s",
				p.Name, c.now.Sub(c.move.At).Round(time.Second), cmp.Or(p.Applied, "nothing"), cmp.Or(p.Attempted, "nothing"), p.Message, excuse), blame})
		}
	}
	return found
}

// gateFailures returns the reasons to roll back that the gate has found.
func (c movedCluster) gateFailures() (found []failure) {
	isUnapplied := func(p Part) bool { return !c.hasRevision(p.Applied) }
	if !c.Gate.Known || len(c.Parts) == 0 || slices.ContainsFunc(c.Parts, isUnapplied) {
		return nil
	}

	blame := BlameChange
	switch {
	case c.Gate.InOutage:
		blame = BlameUnknown
	case c.Gate.Unproven:
		blame = BlameUnclear
	}
	for _, text := range c.Gate.Broken {
		found = append(found, failure{text, blame})
	}
	return found
}

// measurementFailures reports a cluster whose wave cannot be judged. The change itself may be why.
func (c movedCluster) measurementFailures() []failure {
	switch {
	case !c.lasts(c.UnmeasuredSince, c.timeout):
		return nil
	case !c.Known:
		return []failure{{fmt.Sprintf("it has been unknown for %s: %s", c.timeout, c.Why), BlameUnclear}}
	}
	return []failure{{fmt.Sprintf("it could not be measured for %s: %s", c.timeout, c.Gate.Figures), BlameUnknown}}
}
