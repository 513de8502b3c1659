package session

import (
	"time"

	"github.com/barrage-im/barrage/edge-node/upstream"
	"github.com/barrage-im/barrage/protocol/wire"
)

// An edge that core does not serve counts as disconnected from core. It keeps its connections, but asks its clients to
// move. Clients over UDP need care. Once Kubernetes marks the edge as not ready, their packets go to another edge,
// which does not know their connections, and they would take most of a minute to notice. So the request is sent while
// this edge is still ready, and tells them to wait until the load balancer has switched to other edges.
const (
	lostAfter = upstream.LostAfter
	// LostGrace is how long an edge that has lost core still counts as ready for probes
	// with draining=ok: until all clients have been asked to move. Kubernetes reacts 2 s
	// later at the earliest, after three failed probes.
	LostGrace = lostAfter + 2*time.Second
	// lostWaitMin and lostWaitMax bound the delay after which a client moves.
	lostWaitMin = 5 * time.Second
	lostWaitMax = 10 * time.Second
	lostEvery   = 200 * time.Millisecond // how often watchCore checks the connection to core
	// disconnectedWait bounds that delay for clients over TCP, and for all if there is no load
	// balancer. They move soon, because they cannot publish.
	disconnectedWait = time.Second
	// repeatRequestAfter is when clients are asked a second time. It doubles up to maxRepeatRequestAfter. Clients that
	// send Connect.IfCutOff keep searching by themselves, but older ones may have settled for this edge.
	repeatRequestAfter    = 30 * time.Second
	maxRepeatRequestAfter = 2 * time.Minute
)

// isDisconnectedFromCore reports whether core does not serve this edge, and may serve others.
func (s *Server) isDisconnectedFromCore() bool {
	core := s.Core.Service()
	return (core.Lasting() || s.Core.Unreached() >= lostAfter) && !core.Everywhere
}

// mayHaveAlternative reports whether a client may find another edge. An edge that has never reached core knows no
// others, but its clients may.
func (s *Server) mayHaveAlternative(udp bool) bool {
	return s.Core.Unreached() > 0 || len(s.Router.OtherEndpoints(udp)) > 0
}

// watchCore runs in its own goroutine. It asks clients to move while this edge is disconnected from core.
func (s *Server) watchCore() {
	tick := time.NewTicker(lostEvery)
	defer tick.Stop()

	var askedAt time.Time
	var interval time.Duration // between askedAt and the next request
	for {
		select {
		case <-s.ctx.Done():
			return
		case <-tick.C:
		}

		problem := s.Core.Service().Problem
		if problem == nil {
			interval = 0
			continue
		}

		const withUDP = true
		if time.Since(askedAt) < interval || !s.isDisconnectedFromCore() || !s.mayHaveAlternative(withUDP) {
			continue
		}

		// Those who are still here have found nothing better, so a repeated request is not urgent.
		s.Log.Warn("core does not serve this edge; asking its clients to move", "sessions", s.Count(), "reason", problem)
		s.askAllToLeave(max(disconnectedWait, interval/2))
		askedAt = time.Now()
		interval = min(max(2*interval, repeatRequestAfter), maxRepeatRequestAfter)
	}
}

// askAllToLeave asks the clients to move at a random time within window.
func (s *Server) askAllToLeave(window time.Duration) {
	const withoutUDP = false
	hasTCPTarget := s.mayHaveAlternative(withoutUDP)
	balanced := s.Router.Balanced()

	for _, c := range s.wheel.all() {
		if c.udp && balanced {
			c.requestReconnect("unavailable", lostWaitMin, max(lostWaitMax, window))
		} else if c.udp || hasTCPTarget {
			c.requestReconnect("unavailable", 0, window)
		}
	}
}

// requestReconnect asks the client to reconnect elsewhere, after a random time between the two delays.
func (s *Session) requestReconnect(reason string, minDelay, maxDelay time.Duration) {
	s.sendReconnect(reason, minDelay, maxDelay, s.srv.Router.EndpointsWhileDisconnected(s.udp))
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
