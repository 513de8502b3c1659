package backend

import "time"

// Limits of the breaker.
const (
	breakAfter = 5                      // failed calls in a row that open the breaker
	minBreak   = 500 * time.Millisecond // the first cooldown
	maxBreak   = 10 * time.Second       // each failed retry doubles the cooldown, up to this
	// failureLasts is for how long a service counts as failing after its cooldown, if there is no call to try it with.
	failureLasts = 5 * time.Minute
)

// A breaker stops calls to a service that does not respond, so that not every client waits
// for the deadline. While it is open, one call at a time is allowed after each cooldown. It
// is pure code; Calls locks around it.
type breaker struct {
	failures int
	cooldown time.Duration // 0: closed
	until    time.Time     // if open: when the next call is allowed
	trying   bool
}

// allow reports whether a call may be made now, and whether it tries out a service after a
// cooldown. The caller must call done or gaveUp after each allowed call.
func (b *breaker) allow(now time.Time) (allowed, halfOpen bool) {
	if b.cooldown == 0 {
		return true, false
	}
	if b.trying || now.Before(b.until) {
		return false, false
	}
	b.trying = true
	return true, true
}

// done records the result of a call. It returns true if the breaker has opened or closed.
func (b *breaker) done(responded, halfOpen bool, now time.Time) (changed bool) {
	if responded {
		changed = b.cooldown != 0
		*b = breaker{}
		return changed
	}

	b.failures++
	switch {
	case b.cooldown == 0 && b.failures >= breakAfter:
		b.cooldown = minBreak
		changed = true
	case b.cooldown != 0 && halfOpen:
		b.cooldown = min(2*b.cooldown, maxBreak)
	default: // still closed, or the call started before the breaker opened
		return false
	}

	b.trying = false
	b.until = now.Add(b.cooldown)
	return changed
}

// gaveUp records that a call was cancelled by its caller. That says nothing about the
// service.
func (b *breaker) gaveUp(halfOpen bool) {
	if halfOpen {
		b.trying = false
	}
}

// wait returns how long it is until the next call is allowed.
func (b *breaker) wait(now time.Time) time.Duration {
	if b.cooldown == 0 {
		return 0
	}
	return max(b.until.Sub(now), 0)
}

// isFailing reports whether the breaker is open because of a recent failure. Only a call closes it, and none may
// come: the edge may have no clients, or no policy may need the service any longer.
func (b *breaker) isFailing(now time.Time) bool {
	return b.cooldown != 0 && now.Sub(b.until) < failureLasts
}
