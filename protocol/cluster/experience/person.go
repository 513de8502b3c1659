package experience

import "time"

const (
	// retryGrace is how long a client gets to succeed with a retry, a new token or after an election.
	retryGrace = 5 * time.Second
	// servedLasts is for how long a success excuses refusals. A user who floods, or has a second tab or room, is served.
	servedLasts = 10 * time.Second

	// tabGrace is how long it may take a forgotten tab to show its expired token again: the SDKs' longest backoff.
	tabGrace = 30 * time.Second
	// abandonedAfter is the age from which nobody waits behind an expired token that is shown again and again.
	abandonedAfter = 5 * time.Minute

	// strangerWindow is for how long addresses and expired tokens count. Over a longer time, the Internet's noise adds up.
	strangerWindow = time.Minute

	// longAgo is before every window.
	longAgo = -24 * time.Hour
)

// A person is what is remembered of one user, back end or address.
type person struct {
	outcome      Outcome // of the last try that counts
	refusal      string
	failures     uint32 // since the last success
	failingSince time.Duration

	lastSeen    time.Duration // also by attempts that are no new try
	lastTry     time.Duration
	lastSuccess time.Duration
	lastFailed  time.Duration // by the service's fault

	tokenExpiry int64         // the latest of its expired tokens; 0: it has shown none
	tokenAge    time.Duration // of the last one, when it was shown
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

	switch {
	case attempt.Outcome == Succeeded:
		p.lastSuccess = now
		p.failures = 0
		p.tokenAge = longAgo // its next expired token is a first one again
	case now-p.lastSuccess < servedLasts:
		return
	default:
		if p.failures == 0 {
			p.failingSince = now
		}
		p.failures++
	}

	p.outcome = attempt.Outcome
	p.refusal = attempt.Refusal
	p.lastTry = now
}

// observeExpired decides what an expired token means. That refusal is how a client is asked for a new token, which it may take to
// another edge. So a user has certainly failed only if the new token has expired too, as it has if the issuer's clock is wrong.
func (p *person) observeExpired(attempt Attempt) (_ Outcome, isNewTry bool) {
	if attempt.Kind == BackEnd { // it signs its own
		return Refused, true
	}

	previousAge := p.tokenAge
	p.tokenAge = attempt.TokenAge

	// A tab that keeps showing the same token is not a person who keeps trying.
	if attempt.TokenExpiry <= p.tokenExpiry {
		if p.outcome != Succeeded && attempt.TokenAge >= abandonedAfter {
			p.lastTry = longAgo
		}
		return Expired, false
	}

	// Tokens that are issued expired are all equally old. Those of a user's several tabs are not.
	isReissued := p.tokenExpiry != 0 && (attempt.TokenAge-previousAge).Abs() < retryGrace
	p.tokenExpiry = attempt.TokenExpiry
	if isReissued {
		return Refused, true
	}

	p.failures = 0 // the wait for a new token begins now
	return Expired, true
}

// Evidence says how a person counts.
type evidence uint8

const (
	undecided evidence = iota
	served
	failed
	// failedIfMost is for limits and word lists. They exist to refuse some people, but not most.
	failedIfMost
	// failedIfOutnumbering is for what a few bots and forgotten tabs do all day. It counts if such people outnumber the connected users.
	failedIfOutnumbering
)

func (p *person) evidence(kind Kind, window, now time.Duration) evidence {
	waited := now - p.failingSince
	isStranger := kind == Address || p.outcome == Expired

	switch {
	case p.outcome == Succeeded:
		return served
	case waited < retryGrace, p.outcome == Expired && waited < tabGrace, isStranger && window > strangerWindow:
		return undecided
	case p.outcome == Expired, kind == Address && waited >= strangerWindow:
		return failedIfOutnumbering
	case p.outcome == Limited:
		return failedIfMost
	}
	return failed
}

// keepsFailing reports whether a back end has had no success in several tries, of which the last is recent.
func (p *person) keepsFailing(now time.Duration) bool {
	return p.failures >= MinCases && p.lastTry-p.failingSince >= backEndPatience && now-p.lastTry < time.Minute
}
