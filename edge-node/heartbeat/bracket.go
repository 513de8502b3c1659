package heartbeat

import "time"

// A connection's bracket is the range that contains its network's idle timeout. The lower bound, Tracker.proven,
// is the longest silence that the connection has survived. The upper bound, Tracker.dead, is the shortest
// silence that it has not. The bracket is closed when the two are so close that the search can stop.

// Limits of a connection's search.
const (
	closedRatio = 1.07 // the bracket is closed when dead is less than this many times proven
	// smallStepFactor is the factor for the next silence to test after one that was retested, or
	// that is known only from the class.
	smallStepFactor = 1.07
)

// retest is the step in confirming Tracker.proven again. After a lost connection, a quarter of
// proven is tested, then half of it, and then proven itself.
type retest uint8

const (
	noRetest retest = iota
	retestQuarter
	retestHalf
	retestFull
)

// silence returns the silence to test at this step.
func (r retest) silence(proven millis) millis { return proven >> (retestFull - r) }

// bracketLifetimes is how long a closed bracket is used before it is tested again, because the network may
// now have a longer timeout. Each successful test leads to the next entry.
var bracketLifetimes = [...]time.Duration{6 * time.Hour, 12 * time.Hour, 24 * time.Hour}

// closed reports whether the search has ended below the cap.
func (t *Tracker) closed() bool { return t.dead != 0 && t.dead <= t.proven.times(closedRatio) }

// due reports whether the bracket has to be tested again.
func (t *Tracker) due(now time.Time) bool {
	if t.guess {
		return true
	}
	age := bracketLifetimes[min(int(t.confirmations), len(bracketLifetimes)-1)]
	return now.Unix()-int64(t.tested) >= int64(age/time.Second)
}

// confirm records that a test has confirmed the bracket.
func (t *Tracker) confirm(now time.Time) {
	t.tested = unix(now)
	t.reported = false
	t.guess = false
	t.confirmations = min(t.confirmations+1, uint8(len(bracketLifetimes)-1))
}

// survived updates the bracket after an acknowledged heartbeat.
func (t *Tracker) survived(r Rules, silence millis, now time.Time) {
	longest := inMillis(r.Cap)
	switch {
	case t.retest == noRetest || silence < t.retest.silence(t.proven): // no step of a retest was passed
	case t.retest < retestFull:
		t.retest++
	default:
		t.retest = noRetest
		// The retest is complete. A prober without an upper bound tries a slightly longer silence next.
		if t.prober && t.dead == 0 && silence < longest {
			t.dead = silence.times(smallStepFactor)
			t.guess = true
		}
	}

	// Surviving a silence disproves the losses after shorter ones.
	if silence > t.disconnect {
		t.disconnect, t.disconnects = 0, 0
	}
	if silence > t.proven {
		t.proven = silence
		t.reported = false
	}
	if t.dead != 0 && silence >= t.dead {
		t.dead = 0
		t.confirmations = 0
		t.guess = false
	}

	survivedCap := t.proven >= longest && silence >= longest.times(minJitterFactor)
	if survivedCap && t.due(now) {
		t.confirm(now)
	}
}

// narrowAfterDrop updates the bracket after the network has dropped the connection. If the silence
// was longer than proven, one loss closes the bracket: if that is wrong, it costs a few
// more heartbeats until the next test. If the silence was proven, two losses in a row are
// needed, because a router that restarts has not changed its timeout.
func (t *Tracker) narrowAfterDrop(r Rules, silence millis, now time.Time) {
	floor := inMillis(r.Floor)
	switch {
	case silence > t.proven && t.dead != 0 && silence >= t.dead: // the known upper bound still holds
		t.confirm(now)
	case silence > t.proven: // this is a new, lower upper bound
		t.dead = silence
		t.confirmations = 0
		t.tested = unix(now)
		t.reported = false
		t.guess = false
	case t.proven <= floor: // shorter silences are not tested
	case t.retest == noRetest: // the first loss after a proven silence
		t.retest = retestQuarter
	default:
		// The retest has failed too, so fall back to its last successful step.
		safe := floor
		if t.retest > retestQuarter {
			safe = max((t.retest - 1).silence(t.proven), floor)
		}
		t.restart(safe, now)
		if silence > safe {
			t.dead = silence
		}
	}
}

// restart discards the bracket. safe is the silence that is still considered proven.
func (t *Tracker) restart(safe millis, now time.Time) {
	t.proven = safe
	t.dead = 0
	t.tested = unix(now)
	t.disconnect, t.disconnects = 0, 0
	t.retest = noRetest
	t.guess = false
	t.reported = false
	t.confirmations = 0
}

func (m millis) times(f float64) millis { return millis(float64(m) * f) }
