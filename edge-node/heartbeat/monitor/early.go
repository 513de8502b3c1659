package monitor

import (
	"sync"
	"time"
)

// This file warns the operator about a proxy whose idle timeout is shorter than heartbeat.floor. Such a proxy
// closes every idle connection before its first heartbeat. It can be recognized because all those connections
// end after the same idle time, whereas clients that simply leave do so after varying idle times.

const (
	minProxyTimeout      = 3 * time.Second // no proxy has a shorter timeout
	minStreakLength      = 5               // this many connections in a row must end after the same idle time
	proxyWarningInterval = time.Hour       // the least time between two warnings
)

// sameSilence reports whether an idle time is within 5 % of a reference.
func sameSilence(silence, reference time.Duration) bool {
	return (silence - reference).Abs() <= reference/20
}

// earlyDisconnects tracks a streak of connections that have all ended after the same idle time.
type earlyDisconnects struct {
	mu           sync.Mutex    // guards the fields below
	silence      time.Duration // the idle time of the streak's first connection
	streakBegan  time.Time
	streakLength int
	lastWarning  time.Time
}

// add counts a connection that has ended after this idle time, and reports whether a warning is due.
//
// A proxy that restarts also ends many connections with the same idle time, but it ends them all at once.
// To rule that out, the streak must have gone on for at least as long as the idle time.
func (e *earlyDisconnects) add(silence time.Duration, now time.Time) bool {
	e.mu.Lock()
	defer e.mu.Unlock()

	if !sameSilence(silence, e.silence) { // a new streak begins
		e.silence = silence
		e.streakBegan = now
		e.streakLength = 0
	}
	e.streakLength++

	if e.streakLength < minStreakLength || now.Sub(e.streakBegan) < silence || now.Sub(e.lastWarning) < proxyWarningInterval {
		return false
	}
	e.lastWarning = now
	return true
}

// endedEarly records a connection that something between the client and the edge has closed,
// after an idle time shorter than the floor.
func (m *Monitor) endedEarly(silence time.Duration, now time.Time) {
	if silence >= minProxyTimeout && m.early.add(silence, now) {
		m.log.Warn("idle connections are closed before their first heartbeat, probably by a proxy; raise its timeout, or lower heartbeat.floor",
			"after", silence.Round(time.Second), "floor", m.rules[0].Floor)
	}
}
