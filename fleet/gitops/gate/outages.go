package gate

import (
	"slices"
	"time"

	"github.com/barrage-im/barrage/protocol/cluster/problem"
)

// outages returns the present kinds of problems in which something fails that Barrage needs, such as a hook or a disk.
func (ts *troubles) outages() (all []*trouble) {
	for _, key := range ts.keys() {
		if found := ts.byKey[key]; found.caseOf == "" && found.origin == problem.OriginExternal {
			all = append(all, found)
		}
	}
	return all
}

// An outageLog follows the outages that bear on one trial. They may harm users as a bad change does.
type outageLog struct {
	newText string    // of the last outage that is newer than the baseline
	newAt   time.Time // when that was last listed

	// These are set only if users suffered when the baseline was taken.
	olderAt    time.Time // when an outage of the baseline was last listed
	olderEnded string    // the kind of such an outage, once all of them have ended
}

// note records a round. An outage in any region counts as new, because the leaders of a region's rooms can be anywhere.
func (l *outageLog) note(r *round, h *history, before *baseline) {
	for _, found := range r.outages {
		if found.since.UnixMilli() > before.AtMs {
			l.newText = found.text
			l.newAt = r.now
		}
	}

	// The key of a region's problem is its kind.
	var older []string
	for _, key := range before.Problems {
		if problem.Kind(key).Origin() == problem.OriginExternal {
			older = append(older, key)
		}
	}

	isListed := func(key string) bool { return slices.Contains(h.troubles.keys(), key) }
	switch {
	case len(older) == 0 || len(before.Symptoms) == 0 || l.olderEnded != "":
	case l.olderAt.IsZero() || slices.ContainsFunc(older, isListed):
		l.olderAt = r.now
	case r.now.Sub(l.olderAt) >= aftermath:
		l.olderEnded = older[0]
	}
}

// usualService returns what to compare users' service with. Harm that they had during an outage excuses none after its end.
func (l *outageLog) usualService(before *baseline) *baseline {
	if l.olderEnded == "" {
		return before
	}

	usual := *before
	usual.Symptoms = nil
	usual.Percent = nil
	return &usual
}

// doubt says why harm to users is no proof against the change; empty: no outage casts doubt on it.
func (l *outageLog) doubt(now time.Time) string {
	switch {
	case now.Sub(l.newAt) < aftermath:
		return "the cause may be another problem: " + l.newText
	case l.olderEnded != "":
		return "the harm may be older, because users also suffered before the wave, beside the problem " + l.olderEnded
	}
	return ""
}
