package experience

import "time"

const (
	// tabGrace is how long it may take a forgotten tab to show its expired token again: the SDKs' longest backoff.
	tabGrace = 30 * time.Second
	// abandonedAfter is the age from which nobody waits behind an expired token that is shown again and again.
	abandonedAfter = 5 * time.Minute
)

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
		p.abandoned = attempt.TokenAge >= abandonedAfter
		return Expired, false
	}

	// Tokens that are issued expired are all equally old. Those of a user's several tabs are not.
	isReissued := p.tokenExpiry != 0 && (attempt.TokenAge-previousAge).Abs() < retryGrace
	p.tokenExpiry = attempt.TokenExpiry
	p.abandoned = false
	if isReissued {
		return Refused, true
	}

	p.failures = 0 // the wait for a new token begins now
	return Expired, true
}

// expiredTokens sums up the users of the last strangerWindow who have shown one expired token, and no other since.
type expiredTokens struct {
	all     failures
	waiting failures // those who have had time to get a new token, and are not known to be forgotten tabs

	early, late int // those who came at the beginning of the window, and at its end
}

func (e *expiredTokens) add(p *person, weight int, now time.Duration) {
	e.all.add(p, weight)

	waited := now - p.failingSince
	if waited >= tabGrace && !p.abandoned {
		e.waiting.add(p, weight)
	}

	switch {
	case waited < Window:
		e.late++
	case waited >= Window+tabGrace:
		e.early++
	}
}

// keepComing reports whether the site is handing out such tokens. Forgotten tabs are a fixed number, and have all shown up within
// tabGrace of an edge's start.
func (e *expiredTokens) keepComing() bool { return e.early >= MinPeople && e.late >= MinPeople }
