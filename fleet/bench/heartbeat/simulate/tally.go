package simulate

import (
	"slices"
	"time"
)

// tally has the results of one client.
type tally struct {
	began   time.Duration
	longest time.Duration // the longest interval that works: the network's timeout, or the cap if that is shorter

	beats            int
	unreachable      time.Duration // how long the server could not reach the client
	deaths           int           // connections that the network had dropped and that the client replaced
	revived          int           // connections that the client's ping restored
	falseDisconnects int           // connections that were given up although the network still had them

	firstSilence    time.Duration // the silence before the first heartbeat
	beatsToConverge int           // heartbeats until a silence within 10 % of the longest was survived; 0: not yet
	timeToConverge  time.Duration

	failures []time.Duration // when the client was connected again after the network had dropped a connection
}

// isNearLongest reports whether a silence is as long as the longest that works, or up to 10 % shorter.
func (t *tally) isNearLongest(silence time.Duration) bool {
	return silence <= t.longest && silence >= t.longest*9/10
}

// count adds the actor's silence, which ends now, to the results.
func (t *tally) count(a *actor, now time.Duration) {
	s := a.silence
	if s.beats == 0 { // the client was not connected, or had no silence to test
		return
	}

	t.beats += s.beats
	if t.firstSilence == 0 {
		t.firstSilence = s.length
	}
	if s.ending == answered && t.beatsToConverge == 0 && t.isNearLongest(s.length) {
		t.beatsToConverge = t.beats
		t.timeToConverge = now - t.began
	}
	// A failure of the probe connection does not make the client unreachable.
	if a.side {
		return
	}

	t.unreachable += s.unreachable
	switch s.ending {
	case missed, broken:
		t.falseDisconnects++
	case revived:
		t.revived++
		t.failures = append(t.failures, now)
	case refused, expired, idleDisconnect:
		t.deaths++
		t.failures = append(t.failures, now)
	case answered:
	}
}

// quantile returns the value that the share p of the values does not exceed; 0 if there
// are no values.
func quantile[T int | time.Duration](values []T, p float64) T {
	if len(values) == 0 {
		return 0
	}
	sorted := slices.Sorted(slices.Values(values))
	return sorted[int(p*float64(len(sorted)-1)+0.5)]
}
