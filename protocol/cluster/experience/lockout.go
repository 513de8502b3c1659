package experience

import (
	"math"
	"time"
)

// In a lockout, each refusal looks like the client's fault. Refusals alone prove nothing, because anybody can cause
// them. Nor do missing users, because shows end. So a lockout begins only when both appear together.
const (
	// earlierWindows is how many windows before the last one show what is usual.
	earlierWindows = 3
	// longWindow is for small sites, where a Window often passes without any arrival.
	longWindow = 5 * time.Minute
	// minArrivals is the lowest number of expected users whose absence means something.
	minArrivals = 5
	// smallSite is the number of arrivals in a longWindow from which nearly every Window has minArrivals.
	smallSite = 250
	// refusalsRise is the factor above the usual refusals that is more than the noise of a steady bot.
	refusalsRise = 1.5

	// A new edge has no history, and expects the users that its region has lost. They get startGrace to reconnect.
	startGrace = 10 * time.Second
	// StartPeriod is how long an edge counts as new.
	StartPeriod = 2 * time.Minute

	// expectationLasts is how long a lockout can continue while some users get in. By then, fewer may want to.
	expectationLasts = time.Hour
)

// A comparison sets the attempts of a period against what was expected.
type comparison struct {
	period       time.Duration
	expected     uint64 // users who should have got in
	passed       uint64
	refused      uint64
	usualRefused uint64
}

// showsLockout reports whether at least half of the expected users are missing, and new refusals can explain that.
func (c comparison) showsLockout() bool {
	if c.expected == 0 || 2*c.passed > c.expected {
		return false
	}
	return RefusalsExplain(c.expected-c.passed, c.refused, c.usualRefused)
}

// ShowsLockout applies the rule for a lockout to a period whose expectations the caller knows better than an edge.
func ShowsLockout(expected, passed, refused, usualRefused uint64) bool {
	evidence := comparison{expected: expected, passed: passed, refused: refused, usualRefused: usualRefused}
	return expected >= minArrivals && evidence.showsLockout()
}

// RefusalsExplain reports whether refusals have risen, and by enough to be the reason why users are missing.
func RefusalsExplain(missing, refused, usualRefused uint64) bool {
	if refused < MinCases || float64(refused) <= refusalsRise*float64(usualRefused) {
		return false
	}
	return 2*(refused-usualRefused) >= missing
}

// findLockout returns the lockout that the history shows, or nil.
func findLockout(h *history) *lockout {
	lately := h.last(longWindow)

	for reason := range NumReasons {
		if lately.Refused[reason] < MinCases {
			continue
		}
		comparisons := []comparison{compareWindows(h, reason, Window)}

		// Audiences change within minutes, so the long window counts only where it is needed, and only if nobody gets in.
		if lately.Passed(reason) == 0 {
			if long := compareWindows(h, reason, longWindow); long.expected < smallSite {
				comparisons = append(comparisons, long)
			}
		}

		if uptime := h.uptime(); uptime >= startGrace && uptime < StartPeriod {
			counts := h.newest.Counts
			comparisons = append(comparisons, comparison{
				period:   Window, // the lost users all come back at once
				expected: uint64(h.newest.UsersLost),
				passed:   counts.Passed(reason),
				refused:  counts.Refused[reason],
			})
		}

		for _, evidence := range comparisons {
			if evidence.showsLockout() {
				return &lockout{reason: reason, evidence: evidence, began: h.newest.At, lastRefusals: h.newest.At}
			}
		}
	}
	return nil
}

// compareWindows compares the last window with those before it.
func compareWindows(h *history, reason Reason, window time.Duration) comparison {
	last := h.last(window)
	result := comparison{period: window, passed: last.Passed(reason), refused: last.Refused[reason]}

	// Take the fewest arrivals, because the rush at a show's start is not expected to go on.
	steadyArrivals := uint64(math.MaxUint64)
	for n := 1; n <= earlierWindows; n++ {
		earlier := h.earlier(window, n)
		steadyArrivals = min(steadyArrivals, earlier.Passed(reason))
		result.usualRefused = max(result.usualRefused, earlier.Refused[reason])
	}

	// Arrivals may stop at any time. They are missed only if refusals have taken their place: as steadily, unlike a
	// scanner's burst, and more of them than chance explains.
	aboveChance := float64(result.refused) >= refusalsRise*float64(result.usualRefused)+minArrivals
	if !aboveChance || !refusesSteadily(h, reason, window, steadyArrivals) {
		steadyArrivals = 0
	}

	// Users whose tokens have expired did not want to leave, so they are expected back.
	if expected := max(steadyArrivals, last.Expired); expected >= minArrivals {
		result.expected = expected
	}
	return result
}

// refusesSteadily reports whether nearly all parts of the last window had refusals, in proportion to the expected arrivals.
func refusesSteadily(h *history, reason Reason, window time.Duration, arrivals uint64) bool {
	const parts = 5

	busyParts := 0
	for n := range parts {
		// A part is busy if it has a third of its even share.
		if 3*parts*h.earlier(window/parts, n).Refused[reason] >= arrivals {
			busyParts++
		}
	}
	return busyParts >= parts-1
}

// A lockout keeps the evidence from its beginning. Otherwise it would soon count as usual.
type lockout struct {
	reason       Reason
	evidence     comparison
	began        time.Time
	lastRefusals time.Time // when there were last more than usual
}

// continues takes the counts of the last Window, and reports whether users are still locked out.
func (l *lockout) continues(recent Counts, now time.Time) bool {
	scale := float64(Window) / float64(l.evidence.period)
	stillRefusing := float64(recent.Refused[l.reason]) > refusalsRise*scale*float64(l.evidence.usualRefused)
	if stillRefusing {
		l.lastRefusals = now
	}

	// Clients give up after a refused token, so a pause in the refusals is no recovery.
	passed := recent.Passed(l.reason)
	if passed == 0 {
		return now.Sub(l.lastRefusals) < longWindow
	}

	stillMissing := 2*float64(passed) <= scale*float64(l.evidence.expected)
	return stillRefusing && stillMissing && now.Sub(l.began) < expectationLasts
}
