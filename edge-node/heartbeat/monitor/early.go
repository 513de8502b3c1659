package monitor

import (
	"sync"
	"time"
)

// A proxy whose timeout is below the floor closes every idle connection, and no interval can help. The
// operator has to be told. Clients that leave end their connections too, but each after another silence.
const (
	earlyFrom  = 3 * time.Second // no proxy has a shorter timeout
	earlyRun   = 5               // connections in a row that end after the same silence
	earlyEvery = time.Hour       // between two warnings
)

// earlyDisconnects watches the connections that end after a silence below the floor.
type earlyDisconnects struct {
	mu      sync.Mutex    // guards the fields below
	silence time.Duration // of the first connection of the run
	began   time.Time
	run     int
	warned  time.Time
}

// add reports whether it is time for a warning. A run must last longer than its silence, because a proxy
// that restarts ends the connections of a quiet room after the same silence too, but all at once.
func (e *earlyDisconnects) add(silence time.Duration, now time.Time) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if (silence - e.silence).Abs() > e.silence/20 {
		e.silence = silence
		e.began = now
		e.run = 0
	}
	e.run++

	if e.run < earlyRun || now.Sub(e.began) < silence || now.Sub(e.warned) < earlyEvery {
		return false
	}
	e.warned = now
	return true
}

// endedEarly records a connection that was closed on its way after a silence below the floor.
func (m *Monitor) endedEarly(silence time.Duration, now time.Time) {
	if silence >= earlyFrom && m.early.add(silence, now) {
		m.log.Warn("idle connections are closed before their first heartbeat, probably by a proxy; raise its timeout, or lower heartbeat.floor",
			"after", silence.Round(time.Second), "floor", m.rules[0].Floor)
	}
}
