package backend

import "time"

const (
	// bulkShare divides the window: bulk work gets at most one part.
	bulkShare = 4
	// fewCalls is a number of concurrent calls that any service should handle.
	fewCalls = 4
	// aliveFor is how long after a response and a deadline the service counts as congested, and not as
	// down. It may first have to work off the calls that were abandoned.
	aliveFor = 2 * time.Second
	// maxRejectionGap limits what the time between two rejections counts for. Idle time says nothing about the service.
	maxRejectionGap = time.Second
)

// A window adapts the number of concurrent calls to what the service can handle in time. Without it, a burst
// would make a healthy service miss its deadline, and pass unchecked. It is pure code.
type window struct {
	limits    Limits
	all, bulk int           // 1 <= bulk <= all <= limits.InFlight
	fastest   time.Duration // of the recent responses

	lastResponse, lastCongestion time.Time

	// A response resets these.
	lastRejection time.Time
	rejectingFor  time.Duration
}

func newWindow(l Limits) window {
	return window{limits: l, all: l.InFlight, bulk: 1, fastest: l.Deadline}
}

// recordResponse records a response. Bulk work backs off before live chat would time out.
func (w *window) recordResponse(bulk bool, took time.Duration, now time.Time) {
	w.lastResponse, w.lastRejection, w.rejectingFor = now, time.Time{}, 0
	w.fastest = min(took, w.fastest+(took-w.fastest)/1024)
	step := -1
	if took <= (w.fastest+w.limits.Deadline)/2 {
		step = 1
	}
	if step > 0 || !w.recent(w.lastCongestion, now) {
		w.all = min(w.all+1, w.limits.InFlight)
	}
	if bulk {
		w.bulk = max(min(w.bulk+step, w.all/bulkShare), 1)
	}
}

// timedOut records a timeout, and reports whether the service is congested by our calls.
func (w *window) timedOut(bulk bool, concurrent int, now time.Time) (congested bool) {
	w.bulk = max(w.bulk/2, 1)
	if !w.recent(w.lastResponse, now) && !w.shedding(now) { // it is down, and the breaker decides
		w.all = w.limits.InFlight
		return false
	}
	w.shrink(concurrent, now)
	return bulk || w.recent(w.lastCongestion, now)
}

// rejected records that the service has shed a call, and reports whether it is congested by our calls. Rejections
// are faster than responses, so a burst gets them before the service has shown that it works.
func (w *window) rejected(concurrent int, now time.Time) (congested bool) {
	w.bulk = max(w.bulk/2, 1)
	if !w.lastRejection.IsZero() {
		w.rejectingFor += min(now.Sub(w.lastRejection), maxRejectionGap)
	}
	w.lastRejection = now
	if !w.shedding(now) { // it is down, and the breaker decides
		w.all = w.limits.InFlight
		return false
	}
	w.shrink(concurrent, now)
	return true
}

// shedding reports whether the service rejects calls, and has not done only that for too long.
func (w *window) shedding(now time.Time) bool {
	return w.recent(w.lastRejection, now) && w.rejectingFor < aliveFor+w.limits.Deadline
}

func (w *window) shrink(concurrent int, now time.Time) {
	if concurrent > fewCalls {
		w.all, w.lastCongestion = min(w.all, max(concurrent/2, fewCalls)), now
	}
}

func (w *window) recent(t, now time.Time) bool { return now.Sub(t) < aliveFor+w.limits.Deadline }
