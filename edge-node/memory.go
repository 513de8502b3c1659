package edgenode

import (
	"runtime/debug"
	"runtime/metrics"
	"time"
)

// When memory is returned to the system.
const (
	trimCheck = 2 * time.Second // interval between two checks
	trimPause = time.Minute     // the shortest time between two releases, because each costs a collection
	trimCrowd = 500             // sessions that must have come or gone, and at least a quarter of all
	trimQuiet = 1 << 20         // bytes allocated between two checks; a busier edge needs the memory again
)

// A trimmer returns the garbage of handshakes to the system when many clients have connected or
// disconnected and the edge is quiet. Go would keep as much garbage as there are live objects.
type trimmer struct {
	allocated uint64    // bytes, at the last check
	sessions  int       // when memory was last returned
	next      time.Time // the earliest next time
}

// check is called every trimCheck.
func (t *trimmer) check(now time.Time, sessions int) {
	allocated := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}}
	metrics.Read(allocated)
	if t.due(now, sessions, allocated[0].Value.Uint64()) {
		debug.FreeOSMemory()
	}
}

func (t *trimmer) due(now time.Time, sessions int, allocated uint64) bool {
	quiet := allocated-t.allocated < trimQuiet
	t.allocated = allocated
	change := max(sessions-t.sessions, t.sessions-sessions)
	if !quiet || change < max(trimCrowd, t.sessions/4) || now.Before(t.next) {
		return false
	}
	t.sessions, t.next = sessions, now.Add(trimPause)
	return true
}
