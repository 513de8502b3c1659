package heartbeat

import (
	"time"
)

// A Tracker is what is known about one connection's network: a lower and an upper bound
// (the bracket) of the silence after which the network drops the connection. It has 40 bytes and no
// pointers. It is not safe for concurrent use.
type Tracker struct {
	proven        millis // the longest silence that the connection has survived, or is assumed to survive; at least the floor
	dead          millis // the shortest silence that it did not survive; more than proven; 0: none
	interval      millis // the last result of Plan
	tried         millis // the silence before the unacknowledged heartbeat; 0: none
	disconnect    millis // the silence before the last disconnect, while that is not confirmed; 0: none
	tested        uint32 // when the bracket was last confirmed, in Unix seconds
	since         uint32 // when the oldest part of this state was learnt, in Unix seconds
	mode          Mode
	retest        retest
	prober        bool  // the connection searches for the timeout on behalf of its class: the clients in the same network
	guess         bool  // dead is only a guess, and is tested next
	reported      bool  // this bracket has been reported to the class
	repeated      bool  // the unacknowledged heartbeat has been sent twice
	confirmations uint8 // how many tests in a row have confirmed the bracket
	disconnects   uint8 // how many disconnects in a row are not confirmed yet
	late          uint8 // by how many seconds heartbeats arrive late, by the client's clock
}

// millis is a time in milliseconds.
type millis uint32

func inMillis(d time.Duration) millis { return millis(min(max(d, 0), 2*MaxCap) / time.Millisecond) }

func (m millis) duration() time.Duration { return time.Duration(m) * time.Millisecond }

// Saved is what a client stores about a network, and sends when it connects again. It is
// not trusted: it changes only the client's own interval, within the rules. The class
// learns little from one user, whatever the client sends.
type Saved struct {
	Proven time.Duration // the longest silence that the connection has survived; 0: unknown
	Dead   time.Duration // the shortest silence that it did not survive; 0: none
	State  uint32        // progress of the search; opaque to the client
}

// Apart reports whether the client has a bracket of its own, which it must not report to its class.
func (s Saved) Apart() bool { return s.Dead > 0 && s.State != 0 && s.State&stateProber == 0 }

// Guessed reports whether Dead is only the next silence to test, and no connection was lost after it.
func (s Saved) Guessed() bool {
	return s.State&stateGuess != 0 && s.State>>stateConfirmations&3 != unconfirmedDisconnect
}

// Bits of Saved.State.
const (
	stateRetest        = 1<<2 - 1
	stateProber        = 1 << 2
	stateReported      = 1 << 3
	stateGuess         = 1 << 4
	stateConfirmations = 5 // shift of confirmations, which has two bits
	stateTested        = 7 // shift of the time at which the bracket was tested, in units of testedUnit seconds
	testedUnit         = 2 * 60

	// Released SDKs store only the three numbers of Saved, so a disconnect that is not confirmed yet has to reuse them.
	// unconfirmedDisconnect, a value that confirmations never has otherwise, marks that case. Then:
	//   - Saved.Dead is the silence before the disconnect;
	//   - stateGuess says that there was a closed bracket;
	//   - stateReported says that it is the second disconnect in a row.
	unconfirmedDisconnect = 3
)

// Begin returns the state of a new connection. It starts from what the client has saved,
// otherwise from the class's estimate, otherwise from the floor. prober is the result of
// Classes.Join.
func Begin(r Rules, e Estimate, s Saved, prober bool, now time.Time) Tracker {
	t := Tracker{proven: inMillis(r.Floor), prober: prober, tested: unix(now), since: unix(now)}
	if s.Proven <= 0 {
		t.follow(r, e)
		return t
	}

	t.proven = inMillis(min(max(s.Proven, r.Floor), r.Cap))
	if dead := inMillis(s.Dead); dead > t.proven {
		t.dead = dead
	}

	if s.State != 0 {
		t.retest = min(retest(s.State&stateRetest), retestFull)
		t.prober = prober || r.Search && s.State&stateProber != 0
		t.reported = s.State&stateReported != 0
		t.guess = s.State&stateGuess != 0 && t.dead > 0
		t.confirmations = uint8(s.State >> stateConfirmations & 3)
		t.tested = uint32(min(uint64(t.tested), uint64(s.State>>stateTested)*testedUnit))
		t.since = t.tested
	}

	// In this case, Dead and two of the flags have another meaning: see unconfirmedDisconnect.
	if t.confirmations == unconfirmedDisconnect {
		t.disconnect = inMillis(s.Dead)
		t.disconnects = 1
		t.dead = 0
		if t.reported {
			t.disconnects++
		}
		if s.State&stateGuess != 0 {
			t.dead = t.proven.times(closedRatio)
		}
		t.confirmations = 0
		t.reported = false
		t.guess = false
	}
	return t
}

// Saved returns what the client should store now. It assumes that the unacknowledged
// heartbeat arrives, because that heartbeat carries this state to the client.
func (t *Tracker) Saved(r Rules, now time.Time) Saved {
	after := t.ifAcked(r, now)
	if after.disconnects > 0 {
		// These fields are reused to store the disconnect: see unconfirmedDisconnect.
		after.confirmations = unconfirmedDisconnect
		after.reported = after.disconnects > 1
		after.guess = after.closed() && !after.guess
		after.dead = after.disconnect
	}

	state := uint32(after.retest) | uint32(after.confirmations)<<stateConfirmations | after.tested/testedUnit<<stateTested
	if after.prober {
		state |= stateProber
	}
	if after.reported {
		state |= stateReported
	}
	if after.guess {
		state |= stateGuess
	}
	return Saved{after.proven.duration(), after.dead.duration(), state}
}

// ifAcked returns the state for the case that the unacknowledged heartbeat arrives.
func (t *Tracker) ifAcked(r Rules, now time.Time) Tracker {
	after := *t
	if t.tried > 0 {
		after.survived(r, t.tried, now)
	}
	return after
}

// SetMode changes the mode. Call Plan after it.
func (t *Tracker) SetMode(m Mode) { t.mode = m }

// Plan returns the silence after which the next heartbeat is due, with jitter. Call it
// when a connection starts, when the mode or the class has changed, and when a heartbeat
// is sent. The heartbeat carries the new interval to the client, so Plan assumes that it
// arrives. random is in [0, 1).
func (t *Tracker) Plan(r Rules, e Estimate, now time.Time, random float64) time.Duration {
	t.learn(r, e, now)
	after := t.ifAcked(r, now)
	t.interval = inMillis(after.next(r, now, random))
	return t.interval.duration()
}

// Interval returns the last result of Plan.
func (t *Tracker) Interval() time.Duration { return t.interval.duration() }

// Limits for slack and Repeat.
const (
	minSlack = time.Second
	maxSlack = 10 * time.Second
	maxLate  = time.Minute

	maxRepeat = 2 * time.Second
)

// slack is how much longer than the interval the client waits for a heartbeat. The server
// can send the heartbeat twice in that time.
func (t *Tracker) slack() time.Duration {
	return min(max(t.Interval()/4, minSlack), maxSlack) + time.Duration(t.late)*time.Second
}

// Watchdog returns the silence after which the client assumes that a heartbeat was lost,
// and sends a ping on the connection.
func (t *Tracker) Watchdog() time.Duration { return t.Interval() + t.slack() }

// Repeat returns how long a heartbeat may stay unacknowledged before Unacked is called. It
// is short, because a heartbeat that was lost on the way has not renewed the connection's
// state in the network.
func (t *Tracker) Repeat() time.Duration { return min(t.slack()/2, maxRepeat) }

// Prober reports whether the connection searches for the network's timeout on behalf of its class.
func (t *Tracker) Prober() bool { return t.prober }

// Reported reports whether the class has received the result of the search.
func (t *Tracker) Reported() bool { return t.reported }

// Candidate reports whether the connection could become a prober now.
func (t *Tracker) Candidate(r Rules) bool { return r.CanProbe(t.mode) && !t.searches() }

// Resign makes a prober that has found nothing yet an ordinary member, and reports whether it did.
func (t *Tracker) Resign() bool {
	if !t.prober || t.reported || t.dead != 0 {
		return false
	}
	t.prober = false
	return true
}

func unix(now time.Time) uint32 { return uint32(max(now.Unix(), 0)) }
