package gate

import (
	"fmt"
	"time"

	"github.com/barrage-im/barrage/protocol/cluster/experience"
)

// A new edge does not know whom its predecessors served, so it can miss a lockout that begins with it. The gate knows.

const (
	// returnPeriod is how long the users of replaced edges get to come back.
	returnPeriod = experience.StartPeriod
	// replacedWithin is the uptime up to which an edge may have replaced another. It matters after a restart of the controller.
	replacedWithin = 10 * time.Minute
	// A smaller loss of users than either of these is ordinary coming and going.
	minMissing      = 5
	minMissingShare = 0.1

	// arrivalsLength is the period in which arrivals are counted. One burst of refusals leaves it before
	// arrivalsPatience has passed.
	arrivalsLength   = time.Minute
	arrivalsPatience = arrivalsLength + 2*experience.Window
)

// audience compares the users of a changed cluster with those that it had before.
type audience struct {
	before   *baseline
	returned bool // the users of the replaced edges are back, or are no longer waited for

	lockedOut persistence // the users of the replaced edges
	keptOut   persistence // new arrivals
}

// check returns the lockouts. ready is how long ago the cluster became ready. share is the part of the earlier
// audience that is still expected. doubt is set if it is too early to rule a lockout out.
func (a *audience) check(h *history, ready time.Duration, share float64) (harms []harm, doubt string) {
	// Users need a moment to reconnect. After that, a later loss of users may be the end of a show.
	if !a.returned {
		harms, doubt = a.checkReplaced(h, ready, share)
		a.returned = len(harms) == 0 && a.lockedOut.lasted == 0 && (ready >= returnPeriod || doubt == "" && ready >= experience.Window)
	}

	text, refusalsRose := a.checkArrivals(h.last(min(ready, arrivalsLength)), share)
	a.keptOut.update(text != "", h.elapsed, arrivalsPatience)
	if text != "" {
		harms = append(harms, harm{text: text, lockout: true, lasting: a.keptOut.lasted >= arrivalsPatience})
	}

	// At first, the users who reconnect hide that nobody else gets in.
	if refusalsRose && doubt == "" && ready < returnPeriod {
		doubt = "more users are refused than before"
	}
	return harms, doubt
}

// checkReplaced looks for the users of the replaced edges. It makes no difference whether the missing ones have
// given up or have moved to another region, because this one has refused them first.
func (a *audience) checkReplaced(h *history, ready time.Duration, share float64) (harms []harm, doubt string) {
	hasNewEdges := false
	for _, sample := range h.Edges {
		hasNewEdges = hasNewEdges || sample.Uptime < replacedWithin
	}
	if !hasNewEdges {
		return nil, ""
	}

	expected := share * a.before.Users
	isLoss := func(served float64) bool { return expected-served >= max(minMissing, minMissingShare*expected) }
	if isLoss(h.users) {
		doubt = "waiting for the users of the replaced edges to return"
	}

	lifetime := h.lifetime()
	for _, reason := range lifetime.refused.reasons() {
		served := h.users
		if reason == experience.Join.String() {
			served = min(served, lifetime.joins)
		}
		refused := whole(lifetime.refused[reason])
		usual := whole(a.before.Refusals[reason] * lifetime.length.Seconds())
		if !isLoss(served) || !experience.RefusalsExplain(whole(expected-served), refused, usual) {
			continue
		}

		// If most users are back, the others may still be on their way.
		isMost := experience.ShowsLockout(whole(expected), whole(served), refused, usual)
		a.lockedOut.update(isMost || ready >= returnPeriod-lockoutPatience, h.elapsed, lockoutPatience)
		text := fmt.Sprintf("users are locked out: %.0f are served, %.0f were before, and %d attempts were refused (reason: %s)", served, a.before.Users, refused, reason)
		return []harm{{text: text, lockout: true, lasting: a.lockedOut.lasted >= lockoutPatience}}, doubt
	}

	a.lockedOut.update(false, h.elapsed, lockoutPatience)
	return nil, doubt
}

// checkArrivals describes a lockout of new users and new tokens, if there is one. Connected users stay meanwhile.
func (a *audience) checkArrivals(recent period, share float64) (lockout string, refusalsRose bool) {
	seconds := recent.length.Seconds()
	expected := max(share*a.before.Arrivals*seconds, recent.expired)

	for _, reason := range recent.refused.reasons() {
		passed := recent.arrivals
		if reason == experience.Join.String() {
			passed = recent.joins
		}
		refused := whole(recent.refused[reason])
		usual := whole(a.before.Refusals[reason] * seconds)

		if experience.ShowsLockout(whole(expected), whole(passed), refused, usual) {
			return fmt.Sprintf("users are locked out: %.0f new connections were accepted during the last minute, %.0f were expected, and %d attempts were refused (reason: %s)", passed, expected, refused, reason), true
		}
		refusalsRose = refusalsRose || expected > 0 && experience.RefusalsExplain(whole(expected), refused, usual)
	}
	return "", refusalsRose
}

func whole(value float64) uint64 { return uint64(max(value, 0) + 0.5) }
