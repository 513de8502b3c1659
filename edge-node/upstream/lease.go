package upstream

import "time"

// A laneLease detects that a shard may have dropped this edge's members unnoticed. The shard drops them when the
// lane's lease expires. It reports that only in the response to the lease that opens the next generation, and that
// response can be lost.
type laneLease struct {
	renewed time.Time     // when the last confirmed lease was sent
	pending time.Time     // when the oldest unconfirmed lease was sent; zero if there is none
	opening int           // generations that were opened since the last confirmation
	gap     time.Duration // between the two confirmations around a lost response; 0 if none was lost
}

// sent records a lease. opens is true for the first command of a generation.
func (l *laneLease) sent(now time.Time, opens bool) {
	if opens {
		l.opening++
	}
	if opens || l.pending.IsZero() {
		l.pending = now
	}
}

// confirmed records the response to a lease.
func (l *laneLease) confirmed(now time.Time) {
	if l.opening > 1 {
		l.gap = now.Sub(l.renewed)
	}
	if !l.pending.IsZero() {
		l.renewed = l.pending
	}

	l.opening = 0
	l.pending = time.Time{}
}

// mayHaveExpired reports, once, that a response was lost during an outage that could outlast the lease. Short outages
// do not count, so that an election does not make every edge resend all its members.
func (l *laneLease) mayHaveExpired(ttl time.Duration) bool {
	gap := l.gap
	l.gap = 0
	return gap > ttl-ttl/10 // the shard's clock may run faster than this one
}
