package rollout

import (
	"cmp"
	"slices"
	"time"
)

// applyTimeout is how long Flux may fail to apply a part before a rollout is rolled
// back. It allows four retries, which outlast the restart of an admission webhook.
const applyTimeout = 2 * time.Minute

// recheckWithin is how long Flux may take to check a part that is healthy again. It calls the part unready meanwhile. It does the
// same for minutes while it checks one that is not healthy.
const recheckWithin = time.Minute

// unreadyPart returns a part that is not ready, or nil. It prefers one that does not merely wait for another.
func (o Observation) unreadyPart() (unready *Part) {
	for i, p := range o.Parts {
		if !p.Ready && (unready == nil || unready.Queued) {
			unready = &o.Parts[i]
		}
	}
	return unready
}

// isFailing reports whether a part has failed, or is unready for longer than a check takes.
func (o Observation) isFailing(now time.Time) bool {
	hasFailed := slices.ContainsFunc(o.Parts, func(p Part) bool { return !p.FailingSince.IsZero() })
	return hasFailed || !o.UnreadySince.IsZero() && now.Sub(o.UnreadySince) >= recheckWithin
}

// A condition is something that is true of a cluster.
type condition struct{ cluster, name string }

// setDurations sets since when each cluster has been cut off, unready and unmeasured.
func (j *Job) setDurations(seen map[string]Observation, now time.Time) {
	present := map[condition]time.Time{}
	for cluster, o := range seen {
		since := func(name string, isTrue bool) time.Time {
			key := condition{cluster, name}
			if isTrue {
				present[key] = cmp.Or(j.conditions[key], now)
			}
			return present[key]
		}

		o.CutOffSince = since("cut off", o.CutOff != "")
		o.UnreadySince = since("unready", o.unreadyPart() != nil)
		o.UnmeasuredSince = since("unmeasured", !o.Held && (!o.Known || o.Gate.Missing))
		seen[cluster] = o
	}
	j.conditions = present
}

// An attempt identifies Flux's effort to update one part of a cluster. It includes the revision that was
// applied last, so each successful apply begins a new attempt.
type attempt struct{ cluster, part, applied string }

// setFailing sets Part.FailingSince. Flux reports progress during each retry, so only
// success ends a failure. Time in which a cluster is unknown or suspended does not count.
func (j *Job) setFailing(seen map[string]Observation, now time.Time) {
	failing := map[attempt]time.Time{}
	lackedSecret := map[attempt]bool{}
	for cluster, o := range seen {
		parts := make([]Part, len(o.Parts)) // a copy, because the observer may still read o.Parts
		for i, p := range o.Parts {
			key := attempt{cluster, p.Name, p.Applied}

			// Flux still reports a failure for a while after a missing Secret is created. So only the timeout counts.
			if p.awaitsSecret() || j.lackedSecret[key] && !p.Ready {
				lackedSecret[key] = true
				p.Failed = false
			}

			since, wasFailing := j.failing[key]
			if !wasFailing {
				since = now
			}

			trying := o.Known && !p.Ready && !p.Suspended
			if trying && (wasFailing || p.Failed || p.NoAddress) {
				failing[key] = since
				p.FailingSince = since
			}
			parts[i] = p
		}

		o.Parts = parts
		seen[cluster] = o
	}
	j.failing = failing
	j.lackedSecret = lackedSecret
}

// failingFor returns how long the part has been failing, ignoring any time before countFrom.
func (p Part) failingFor(countFrom, now time.Time) time.Duration {
	if p.FailingSince.IsZero() {
		return 0
	}
	return min(now.Sub(p.FailingSince), now.Sub(countFrom))
}

// setUnsuspended sets since when each cluster has been known, not suspended, and not waiting for a Secret.
func (j *Job) setUnsuspended(seen map[string]Observation, now time.Time) {
	if j.unsuspended == nil {
		j.unsuspended = map[string]time.Time{}
	}

	for c, o := range seen {
		blocked := !o.Known || slices.ContainsFunc(o.Parts, func(p Part) bool { return p.Suspended || p.awaitsSecret() })
		if _, ok := j.unsuspended[c]; blocked || !ok {
			j.unsuspended[c] = now
		}
		o.UnsuspendedSince = j.unsuspended[c]
		seen[c] = o
	}
}
