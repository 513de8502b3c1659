package edges_test

import "time"

// far is the round trip from an edge in a distant region to core.
const far = 150 * time.Millisecond

// idleBytes bounds what an idle edge receives in a second: heartbeats, and the results of leases.
const idleBytes = 150

// cost returns the bytes that arrive from core during f, less those that an idle edge may receive meanwhile.
func (e *edge) cost(f func()) (all, beyondIdle int) {
	before, began := e.link.Received(), time.Now()
	f()
	all = int(e.link.Received() - before)
	return all, all - int(idleBytes*time.Since(began).Seconds())
}
