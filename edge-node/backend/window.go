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
)

// A window adapts the number of concurrent calls to what the service answers in time. Without it, a burst
// would make a healthy service miss its deadline, and pass unchecked. It is pure code.
type window struct {
	limits    Limits
	all, bulk int           // 1 <= bulk <= all <= limits.InFlight
	fastest   time.Duration // of the recent responses

	lastResponse, lastCongestion time.Time
}

func newWindow(l Limits) window {
	return window{limits: l, all: l.InFlight, bulk: 1, fastest: l.Deadline}
}

// answered records a response. Bulk work backs off before live chat would time out.
func (w *window) answered(bulk bool, took time.Duration, now time.Time) {
	w.lastResponse = now
	w.fastest = min(took, w.fastest+(took-w.fastest)/1024)
	step := -1
	if took <= (w.fastest+w.limits.Deadline)/2 {
		step = 1
		w.all = min(w.all+1, w.limits.InFlight)
	}
	if bulk {
		w.bulk = max(min(w.bulk+step, w.all/bulkShare), 1)
	}
}

// timedOut records a timeout, and reports whether the service is congested by our calls.
func (w *window) timedOut(bulk bool, concurrent int, now time.Time) (congested bool) {
	recent := func(t time.Time) bool { return now.Sub(t) < aliveFor+w.limits.Deadline }
	w.bulk = max(w.bulk/2, 1)
	switch {
	case !recent(w.lastResponse): // it is down, and the breaker decides
		w.all = w.limits.InFlight
		return false
	case concurrent > fewCalls:
		w.all, w.lastCongestion = min(w.all, max(concurrent/2, fewCalls)), now
	}
	return bulk || recent(w.lastCongestion)
}
