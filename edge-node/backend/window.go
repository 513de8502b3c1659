package backend

import "time"

const (
	// Bulk work gets at most 1/bulkShare of the window.
	bulkShare = 4
	// fewCalls is a number of concurrent calls that any service should handle.
	fewCalls = 4
	// aliveFor is how long beyond a deadline all calls must fail before the service counts as down, and not
	// as congested. It may first have to work off the calls that were abandoned.
	aliveFor = 2 * time.Second
	// maxIdle bounds how much of the idle time between two failed calls is added to failingFor. Idle time says nothing
	// about the service.
	maxIdle = time.Second
)

// A window adapts the number of concurrent calls to what the service can handle in time. Without it, a burst
// would make a healthy service miss its deadline, and messages could pass unchecked. It has no lock and no clock.
type window struct {
	limits  Limits
	all     int           // the limit for all concurrent calls; at most limits.InFlight
	bulk    int           // the limit for bulk calls among them; from 1 to all
	fastest time.Duration // of the recent responses

	lastCongestion time.Time // when a call last failed while more than fewCalls were running

	// A response resets these.
	lastFailure time.Time
	failingFor  time.Duration
}

func newWindow(l Limits) window {
	return window{limits: l, all: l.InFlight, bulk: 1, fastest: l.Deadline}
}

// recordResponse records a response. Bulk work backs off before live chat would time out.
func (w *window) recordResponse(bulk bool, took time.Duration, now time.Time) {
	w.lastFailure = time.Time{}
	w.failingFor = 0

	// The minimum drifts slowly upwards, so that it follows a service that has become slower.
	w.fastest = min(took, w.fastest+(took-w.fastest)/1024)

	// A response counts as quick if its time is closer to that minimum than to the deadline.
	quick := took <= (w.fastest+w.limits.Deadline)/2
	bulkStep := -1
	if quick {
		bulkStep = 1
	}
	if quick || !w.recent(w.lastCongestion, now) {
		w.all = min(w.all+1, w.limits.InFlight)
	}
	if bulk {
		w.bulk = max(min(w.bulk+bulkStep, w.all/bulkShare), 1)
	}
}

// timedOut records a timeout, and reports whether the service is congested by our calls.
func (w *window) timedOut(bulk bool, concurrent int, now time.Time) (congested bool) {
	down := w.recordFailure(w.limits.Deadline, concurrent, now)
	return !down && (bulk || w.recent(w.lastCongestion, now))
}

// rejected records that the service has shed a call, and reports whether it is congested by our calls.
func (w *window) rejected(concurrent int, now time.Time) (congested bool) {
	return !w.recordFailure(0, concurrent, now)
}

// recordFailure records a call that has waited for a response in vain. It reports whether the service is down, in which
// case the circuit breaker takes over. A burst can overwhelm a healthy service too, so the service counts as down
// only after calls have failed for some time.
func (w *window) recordFailure(waited time.Duration, concurrent int, now time.Time) (down bool) {
	if w.lastFailure.IsZero() {
		w.failingFor = waited
	} else {
		w.failingFor += min(now.Sub(w.lastFailure), waited+maxIdle)
	}
	w.lastFailure = now
	w.bulk = max(w.bulk/2, 1)

	if w.failingFor >= aliveFor+w.limits.Deadline {
		w.all = w.limits.InFlight // fewer calls have not helped, so undo the reduction
		return true
	}
	if concurrent > fewCalls {
		w.all = min(w.all, max(concurrent/2, fewCalls))
		w.lastCongestion = now
	}
	return false
}

func (w *window) recent(t, now time.Time) bool { return now.Sub(t) < aliveFor+w.limits.Deadline }
