package session

import (
	"time"

	"github.com/barrage-im/barrage/protocol/wire"
)

// An edge that has lost core keeps its connections. Behind Kubernetes, however, it is no
// longer ready, so packets from clients over UDP are sent to another edge, which does not
// know these connections. The clients would notice that only after most of a minute.
// Therefore this edge asks them to move earlier, with a delay, so that they reconnect
// when the load balancer already uses other edges.
const (
	// lostAfter is how long core must be lost before clients are asked to move. Normally
	// an edge finds another core node sooner.
	lostAfter = 4 * time.Second
	// LostGrace is how long an edge that has lost core still counts as ready for probes
	// with draining=ok: until all clients have been asked to move. Kubernetes reacts 2 s
	// later at the earliest, after three failed probes.
	LostGrace = lostAfter + 2*time.Second
	// lostWaitMin and lostWaitMax bound the delay after which a client moves.
	lostWaitMin = 5 * time.Second
	lostWaitMax = 10 * time.Second
	lostEvery   = 200 * time.Millisecond
)

// watchCore runs in its own goroutine. It asks clients over UDP to move when core is
// lost.
func (s *Server) watchCore() {
	tick := time.NewTicker(lostEvery)
	defer tick.Stop()
	for asked := false; ; {
		select {
		case <-s.ctx.Done():
			return
		case <-tick.C:
		}
		lost := s.core.Lost() >= lostAfter
		if lost && !asked && len(s.OtherEndpoints(true)) > 0 {
			for _, c := range s.wheel.all() {
				if c.overUDP() {
					c.askToReconnect("unavailable", lostWaitMin, lostWaitMax)
				}
			}
		}
		asked = lost
	}
}

func (s *Session) overUDP() bool { return transportOf(s.transport).OverUDP() }

// askToReconnect asks the client to reconnect elsewhere, after a random time between least and most.
func (s *Session) askToReconnect(reason string, least, most time.Duration) {
	if !s.is(connected) {
		return
	}
	s.srv.met.moved.Inc()
	s.reply(&wire.ServerFrame{Body: &wire.ServerFrame_Reconnect{Reconnect: &wire.Reconnect{
		Reason: reason, WaitMinMs: uint64(least.Milliseconds()), WaitMaxMs: uint64(most.Milliseconds()), Endpoints: s.srv.OtherEndpoints(s.overUDP()),
	}}})
}
