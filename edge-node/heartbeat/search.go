package heartbeat

import (
	"math"
	"time"
)

// The search for a network's idle timeout narrows a range, the bracket, between the longest silence that the
// connection has survived (Tracker.proven) and the shortest that it has not (Tracker.dead).

// Factors of a search. While nothing has failed, each tested silence is this many times
// the previous one. Only in few networks does the first step already exceed the timeout.
const (
	firstStepFactor = 4.0
	growthFactor    = 2.0
	// splitPoint is where the next test divides a bracket: 0 is proven, 1 is dead. It is below
	// the middle, because a lost connection costs more than a heartbeat.
	splitPoint = 0.45
)

// Jitter keeps connections apart that started together. It only shortens the interval,
// because a silence longer than the proven one is a risk.
const (
	minJitterFactor = 0.94
	maxJitterFactor = 0.99
)

// margin is how much shorter than the proven silence an interval must be, because a heartbeat leaves up to 100 ms after
// it is due. For a very short silence, the margin is 5 % of it instead.
const margin = 250 * time.Millisecond

// next returns the silence after which the next heartbeat is due.
func (t *Tracker) next(r Rules, now time.Time, random float64) time.Duration {
	limit := inMillis(r.Limit(t.mode))
	if silence, ok := t.probe(r, now); ok && r.probes(t.mode) {
		return min(silence, limit).duration()
	}

	steady := t.proven
	if t.retest != noRetest {
		steady = max(t.retest.silence(t.proven), inMillis(r.Floor))
	}
	safe := min(steady, limit).duration()
	jittered := time.Duration(float64(safe) * (minJitterFactor + (maxJitterFactor-minJitterFactor)*random))
	return min(jittered, safe-min(margin, safe/20))
}

// probe returns the silence whose test gives the most information now. ok is false if
// there is nothing to test.
// For example, from a floor of 25 s it tests 100, 200 and 400 s. If 400 s fails, the next test is about 273 s.
func (t *Tracker) probe(r Rules, now time.Time) (silence millis, ok bool) {
	floor, longest := inMillis(r.Floor), inMillis(r.Cap)
	switch {
	case t.retest != noRetest:
		return max(t.retest.silence(t.proven), floor), true
	case t.proven >= longest || !t.searches():
		return 0, false
	case t.dead == 0 && t.proven <= floor:
		return min(floor.times(firstStepFactor), longest), true
	case t.dead == 0:
		return min(t.proven.times(growthFactor), longest), true
	case !t.closed():
		// Divide the bracket on a logarithmic scale.
		part := math.Pow(float64(t.dead)/float64(t.proven), splitPoint)
		return min(t.proven.times(part), longest), true
	case t.due(now):
		return min(t.dead, longest), true
	}
	return 0, false
}

// searches reports whether the connection finds its own interval: its class has chosen it
// as a prober, or its network differs from the rest of its class.
func (t *Tracker) searches() bool { return t.prober || t.dead != 0 }

// learn applies the class's estimate.
func (t *Tracker) learn(r Rules, e Estimate, now time.Time) {
	switch {
	case t.since < e.Since: // the state is older than the class's last alarm, and invalid
		t.restart(inMillis(r.Floor), now)
		t.prober = false
		t.tried = 0
		t.since = unix(now)
		t.follow(r, e)
	case !t.prober && t.closed() && e.Interval > 0 && inMillis(e.Interval) < t.dead && t.due(now):
		t.confirm(now) // the class has found no longer timeout, and its probers keep testing that
	case t.searches(): // it finds its own interval
	case e.Probe:
		t.prober = true
		t.follow(r, e)
	case t.retest == noRetest:
		t.follow(r, e)
	}
}

// follow sets proven to the class's interval. A prober tests that interval first.
func (t *Tracker) follow(r Rules, e Estimate) {
	if e.Interval <= 0 {
		return
	}
	t.proven = inMillis(min(max(e.Interval, r.Floor), r.Cap))
	if t.prober {
		t.retest = retestFull
	}
}
