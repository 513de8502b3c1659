package session

import (
	"math/rand/v2"

	"github.com/barrage-im/barrage/edge-node/overload"
	"github.com/barrage-im/barrage/edge-node/rebalance"
)

// spareEdge returns the URLs to which a busy edge sends a new client, or nil if it stays. The client
// is served until it has moved, and is asked only once. So nobody is locked out, or sent in circles,
// if the other edges are unreachable or become busy too.
func (s *Session) spareEdge(mark rebalance.Mark) []string {
	if !s.srv.Overload.Busy() || mark.Moves > 0 {
		return nil
	}

	edges := s.srv.Router.Targets(s.srv.Core.Share().GetSpare())[s.conn.Info().Transport]
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(edges) == 0 || s.beat.IsProbe() {
		return nil
	}
	return edges[rand.N(len(edges))]
}

// redirect asks a client that has just connected to move.
func (s *Session) redirect(urls []string) {
	s.srv.Overload.Shed(overload.Arrival, overload.Redirected, 1)
	s.sendReconnect("overloaded", 0, rebalance.StepEvery, urls)
}
