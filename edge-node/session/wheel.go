package session

import (
	"math/rand/v2"
	"sync"
	"time"

	"github.com/barrage-im/barrage/protocol/ops/steady"
)

// A wheel visits every session when something may be due: a heartbeat, the deadline for
// its response, or the expiry of a token. It needs one goroutine and one pointer per
// session, instead of one timer per session. Sessions that have ended are removed when
// their slot is due.
type wheel struct {
	mu    sync.Mutex // guards the fields below
	slots [wheelSlots][]*Session
	at    int64 // the last tick that was handled
}

const (
	// wheelSlots is the largest number of ticks between two visits of a session: nearly
	// seven minutes. Most sessions are therefore visited only when a heartbeat is due.
	wheelSlots = 4096
	wheelTick  = clockEvery
)

func (w *wheel) init(now time.Time) { w.at = steady.Nano(now) / int64(wheelTick) }

// add schedules a visit of the session at due or up to a tick later. An earlier visit
// that is already scheduled stays.
func (w *wheel) add(s *Session, due time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()

	slot := steady.Nano(due)/int64(wheelTick) + 1
	slot = min(max(slot, w.at+1), w.at+wheelSlots-1)
	if s.due > w.at && s.due <= slot {
		return
	}

	s.due = slot
	w.slots[slot%wheelSlots] = append(w.slots[slot%wheelSlots], s)
}

// due returns the sessions whose visit is due. A session that was added again for an
// earlier time is still in its old slot too; there it is skipped.
func (w *wheel) due(now time.Time) []*Session {
	w.mu.Lock()
	defer w.mu.Unlock()

	var due []*Session
	for tick := steady.Nano(now) / int64(wheelTick); w.at < tick; {
		w.at++
		for _, s := range w.slots[w.at%wheelSlots] {
			if s.due == w.at {
				due = append(due, s)
			}
		}
		w.slots[w.at%wheelSlots] = nil
	}
	return due
}

// all returns every session.
func (w *wheel) all() []*Session {
	w.mu.Lock()
	defer w.mu.Unlock()

	var all []*Session
	for i, slot := range w.slots {
		for _, s := range slot {
			if s.due%wheelSlots == int64(i) { // skip the outdated entry of a session that was rescheduled
				all = append(all, s)
			}
		}
	}
	return all
}

// clockEvery is the precision of heartbeats and of the timeouts for idle sessions.
const clockEvery = 100 * time.Millisecond

// runWheel runs the wheel, in its own goroutine.
func (s *Server) runWheel() {
	tick := time.NewTicker(clockEvery)
	defer tick.Stop()
	for {
		select {
		case <-s.ctx.Done():
			return
		case now := <-tick.C:
			// The adaptive heartbeat has discarded an estimate, so some intervals are too long. Have all sessions check theirs,
			// spread over one interval. Doing it in this goroutine misses none: a session is in no slot only during its visit.
			if s.Heartbeats.TakeAlarm() {
				for _, c := range s.wheel.all() {
					c.withBeat(func() { c.beat.Wake(now.Add(rand.N(s.cfg.Heartbeat))) })
				}
			}

			for _, c := range s.wheel.due(now) {
				if next := c.visit(now); !next.IsZero() {
					s.wheel.add(c, next)
				}
			}
		}
	}
}
