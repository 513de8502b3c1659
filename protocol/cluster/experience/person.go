package experience

import "time"

const (
	// retryGrace is how long a client gets to succeed with a retry, a new token or after an election.
	retryGrace = 5 * time.Second
	// servedLasts is for how long a success excuses refusals. A user who floods, or has a second tab, is served.
	servedLasts = 10 * time.Second
	// otherRoomAfter is how long after a refusal a user is taken to be content with another room.
	otherRoomAfter = time.Minute

	// strangerWindow is for how long addresses and expired tokens count. Over a longer time, the Internet's noise adds up.
	strangerWindow = time.Minute

	// longAgo is before every window.
	longAgo = -24 * time.Hour
)

// A person is what is remembered of one user, back end or address.
type person struct {
	outcome      Outcome // of the last try that counts
	refusal      string
	room         uint64
	failures     uint32 // since the last success
	failingSince time.Duration

	lastSeen    time.Duration // also by attempts that are no new try
	lastTry     time.Duration
	lastSuccess time.Duration
	lastFailed  time.Duration // by the service's fault

	tokenExpiry int64         // the latest of its expired tokens; 0: it has shown none
	tokenAge    time.Duration // of the last one, when it was shown
	abandoned   bool          // it has shown an old token again
}

func newPerson() *person { return &person{lastTry: longAgo, lastSuccess: longAgo, lastFailed: longAgo} }

func (p *person) observe(attempt Attempt, now time.Duration) {
	p.lastSeen = now
	if attempt.Outcome == Failed {
		p.lastFailed = now
	}

	if attempt.Outcome == Expired {
		var isNewTry bool
		if attempt.Outcome, isNewTry = p.observeExpired(attempt); !isNewTry {
			return
		}
	}

	// A page may join several rooms. Getting into the lobby does not make up for the show.
	isSameRoom := attempt.Room == p.room
	switch {
	case attempt.Outcome == Succeeded && p.failures > 0 && !isSameRoom && now-p.lastTry < otherRoomAfter:
		return
	case attempt.Outcome == Succeeded:
		p.lastSuccess = now
		p.failures = 0
		p.tokenAge = longAgo // its next expired token is a first one again
	case isSameRoom && p.failures == 0 && now-p.lastSuccess < servedLasts:
		return
	default:
		if p.failures == 0 {
			p.failingSince = now
		}
		p.failures++
	}

	p.outcome = attempt.Outcome
	p.refusal = attempt.Refusal
	p.room = attempt.Room
	p.lastTry = now
}

// Evidence says how a person counts.
type evidence uint8

const (
	undecided evidence = iota
	served
	failed
	failedIfAll // limits and word lists exist to refuse some people, but not nearly all
	tokenExpired
	persistentStranger // an address that has been failing for long
)

func (p *person) evidence(kind Kind, window, now time.Duration) evidence {
	waited := now - p.failingSince
	isStranger := kind == Address || p.outcome == Expired

	switch {
	case p.outcome == Succeeded:
		return served
	case isStranger && window > strangerWindow:
		return undecided
	case p.outcome == Expired:
		return tokenExpired
	case waited < retryGrace:
		return undecided
	case kind == Address && waited >= strangerWindow:
		return persistentStranger
	case p.outcome == Limited:
		return failedIfAll
	}
	return failed
}

// keepsFailing reports whether a back end has had no success in several tries, of which the last is recent.
func (p *person) keepsFailing(now time.Duration) bool {
	if p.outcome == Limited { // that is about what its users have written
		return false
	}
	return p.failures >= MinCases && p.lastTry-p.failingSince >= backEndPatience && now-p.lastTry < time.Minute
}
