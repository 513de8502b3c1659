package session

import (
	"time"

	"github.com/barrage-im/barrage/protocol/wire"
)

// An edge that has lost core keeps its connections, but asks its clients to move. Behind
// Kubernetes it is no longer ready, so packets from clients over UDP are sent to another edge, which does not
// know these connections. The clients would notice that only after most of a minute.
// Therefore this edge asks them in time, and with a delay, so that they reconnect
// when the load balancer already uses other edges.
const (
	// lostAfter is how long core must be lost before clients are asked to move. Normally
	// an edge finds another core node sooner. Most of the time that it took to notice the loss counts.
	lostAfter = 4 * time.Second
	// LostGrace is how long an edge that has lost core still counts as ready for probes
	// with draining=ok: until all clients have been asked to move. Kubernetes reacts 2 s
	// later at the earliest, after three failed probes.
	LostGrace = lostAfter + 2*time.Second
	// lostWaitMin and lostWaitMax bound the delay after which a client moves.
	lostWaitMin = 5 * time.Second
	lostWaitMax = 10 * time.Second
	lostEvery   = 200 * time.Millisecond
	// strandedWait bounds that delay for clients over TCP, and for all if there is no load
	// balancer. They move soon, because they cannot publish.
	strandedWait = time.Second
	// repeatRequestAfter is when clients are asked a second time, including those who have come
	// since. It doubles each time: if all edges are lost, moving helps nobody.
	repeatRequestAfter = 10 * time.Second
)

// watchCore runs in its own goroutine. It asks clients to move when core does not serve
// this edge, and may serve others.
func (s *Server) watchCore() {
	tick := time.NewTicker(lostEvery)
	defer tick.Stop()
	var next time.Time
	interval := repeatRequestAfter
	for {
		select {
		case <-s.ctx.Done():
			return
		case <-tick.C:
		}
		core, now := s.Core.Service(), time.Now()
		if core.Problem == nil {
			next, interval = time.Time{}, repeatRequestAfter
		}
		if core.Everywhere || !core.Useless && core.Lost < lostAfter || now.Before(next) || len(s.Router.OtherEndpoints(true)) == 0 {
			continue
		}
		next, interval = now.Add(interval), 2*interval
		s.Log.Warn("core does not serve this edge; asking its clients to move", "sessions", s.Count(), "reason", core.Problem)
		overTCP, balanced := len(s.Router.OtherEndpoints(false)) > 0, s.Router.Balanced()
		for _, c := range s.wheel.all() {
			if c.udp && balanced {
				c.requestReconnect("unavailable", lostWaitMin, lostWaitMax)
			} else if c.udp || overTCP {
				c.requestReconnect("unavailable", 0, strandedWait)
			}
		}
	}
}

// requestReconnect asks the client to reconnect elsewhere, after a random time between least and most.
func (s *Session) requestReconnect(reason string, minDelay, maxDelay time.Duration) {
	s.sendReconnect(reason, minDelay, maxDelay, s.srv.Router.OtherEndpoints(s.udp))
}

func (s *Session) sendReconnect(reason string, minDelay, maxDelay time.Duration, endpoints []string) {
	if !s.is(connected) {
		return
	}
	s.srv.met.moved.Inc()
	s.reply(&wire.ServerFrame{Body: &wire.ServerFrame_Reconnect{Reconnect: &wire.Reconnect{
		Reason: reason, WaitMinMs: uint64(minDelay.Milliseconds()), WaitMaxMs: uint64(maxDelay.Milliseconds()), Endpoints: endpoints,
	}}})
}
