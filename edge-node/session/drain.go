package session

import (
	"context"
	"math"
	"math/rand/v2"
	"time"

	"github.com/barrage-im/barrage/edge-node/routing"
	"github.com/barrage-im/barrage/protocol"
)

// Drain times.
const (
	drainStep     = 50 * time.Millisecond // between two groups of clients that are asked to move
	responseGrace = 5 * time.Second       // for core to respond to the remaining publishes
	goneGrace     = 3 * time.Second       // for close frames to be sent
)

// Drain asks the clients to move, spread over window. After that it waits for unanswered
// publishes and closes the remaining connections. New connections are refused from the
// start. If ctx ends, Drain stops waiting and closes all connections immediately.
func (s *Server) Drain(ctx context.Context, window time.Duration) {
	s.draining.Store(true)
	all := s.wheel.all()
	s.Log.Info("draining", "sessions", s.Count(), "window", window)

	s.requestMoves(ctx, all, window)
	waitUntil(ctx, responseGrace, func() bool { return s.Rooms.Idle() || s.Count() == 0 })
	s.endAll(ctx, errStopping())
}

func errStopping() *protocol.Error {
	return protocol.Errorf(protocol.CloseDraining, "this edge is shutting down; connect to another one")
}

// endAll closes every connection, and waits until the close frames have been sent.
func (s *Server) endAll(ctx context.Context, err *protocol.Error) {
	for _, c := range s.wheel.all() {
		c.end(err)
	}
	waitUntil(ctx, goneGrace, func() bool { return s.Count() == 0 })
}

// requestMoves asks all the clients to move, spread evenly over the window.
func (s *Server) requestMoves(ctx context.Context, all []*Session, window time.Duration) {
	steps := max(1, int(window/drainStep))
	perStep := (len(all) + steps - 1) / steps

	tick := time.NewTicker(drainStep)
	defer tick.Stop()
	began := time.Now()
	for asked := 0; asked < len(all) || time.Since(began) < window; {
		if s.Count() == 0 {
			return
		}

		// An overloaded edge misses ticks, so the clock says how many are due.
		due := min(perStep*(1+int(time.Since(began)/drainStep)), len(all))
		for _, c := range all[asked:due] {
			c.move() //nolint:contextcheck // what the session still reads must outlive the drain
		}
		asked = due

		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// move asks one client to reconnect elsewhere. The client waits a random time of up to a
// second, so that clients asked together do not reconnect together.
func (s *Session) move() {
	endpoints := s.srv.Router.DrainEndpoints
	if s.srv.draining.Load() { // this edge is stopping, so the client cannot come back, but may stay in this region
		endpoints = s.srv.Router.OtherEndpoints
	}
	s.sendReconnect("draining", 0, routing.MinWait, endpoints(s.udp))
}

// waitUntil waits until done returns true, for at most limit.
func waitUntil(ctx context.Context, limit time.Duration, done func() bool) {
	deadline := time.NewTimer(limit)
	defer deadline.Stop()
	tick := time.NewTicker(drainStep / 5)
	defer tick.Stop()
	for !done() {
		select {
		case <-ctx.Done():
			return
		case <-deadline.C:
			return
		case <-tick.C:
		}
	}
}

// moveGrace is how long clients may take to move after the last one has been asked: the
// SDK waits up to 1 s, and its new connection may take 5 s.
const moveGrace = 7 * time.Second

const forever = time.Duration(math.MaxInt64)

// watchRegion runs in its own goroutine. It asks the clients to move while the region is
// being drained.
func (s *Server) watchRegion() {
	tick := time.NewTicker(drainStep)
	defer tick.Stop()

	redirecting := false // as core was last told
	hasDrained := false
	for {
		select {
		case <-s.ctx.Done():
			return
		case <-tick.C:
		}

		hasChanged := s.Router.RedirectsClients() != redirecting
		if hasChanged {
			redirecting = !redirecting
			s.Log.Info("this region's state has changed", "region", s.Region, "left", redirecting, "sessions", s.Count())
		}

		// A report also has the number of clients, and operators wait until core knows that they are gone.
		if hasChanged || hasDrained {
			s.Core.SetRedirecting(redirecting)
		}

		hasDrained = false
		switch {
		case s.draining.Load():
		case redirecting && s.Count() > 0:
			s.drainRegion()
			hasDrained = true
		case !redirecting && s.Router.DrainLimited():
			s.moveQuota()
		}
	}
}

// reportDelay is how long it takes until a quota includes the clients that were asked to move: they
// wait up to 1 s, their new edge reports within 6.5 s, and core sends the result within 2 s.
const reportDelay = 10 * time.Second

// moveQuota asks as many clients to move as the other regions have spare capacity for, and waits until
// core has counted them. It closes no connection.
func (s *Server) moveQuota() {
	n := int(s.Core.DrainQuota().GetClients())
	if n == 0 {
		return
	}

	release := s.Router.PinDrainLimit()
	defer release()

	all := s.wheel.all()
	// Choose at random. Otherwise the clients that ignore every request could use up the quota each time.
	rand.Shuffle(len(all), func(a, b int) { all[a], all[b] = all[b], all[a] })
	all = all[:min(n, len(all))]
	s.Log.Info("the other regions lack the spare capacity for all clients; asking some to move", "sessions", s.Count(), "moving", len(all))

	// Stop asking as soon as the drain changes, or no region has spare capacity.
	ended := func() bool { return !s.Router.DrainLimited() || s.draining.Load() }
	ctx, cancel := context.WithCancel(s.ctx)
	defer cancel()
	s.done.Go(func() {
		defer cancel()
		waitUntil(ctx, forever, func() bool { return ended() || len(s.Core.DrainQuota().GetTargets()) == 0 })
	})

	s.requestMoves(ctx, all, s.RegionDrain)
	waitUntil(s.ctx, reportDelay, ended)
}

// drainRegion asks the clients to move, over the same time as when this edge stops. Later
// it closes the remaining connections. It ends early when the region is returned to
// service, the other regions run out of spare capacity, or the edge stops.
func (s *Server) drainRegion() {
	ctx, cancel := context.WithCancel(s.ctx)
	defer cancel()
	s.done.Go(func() {
		defer cancel()
		waitUntil(ctx, forever, func() bool { return !s.Router.RedirectsClients() || s.draining.Load() })
	})

	s.requestMoves(ctx, s.wheel.all(), s.RegionDrain)
	waitUntil(ctx, moveGrace, func() bool { return s.Count() == 0 })
	waitUntil(ctx, responseGrace, func() bool { return s.Rooms.Idle() || s.Count() == 0 })
	if ctx.Err() == nil {
		s.endAll(ctx, errRegionDraining())
	}
}

func errRegionDraining() *protocol.Error {
	return protocol.Errorf(protocol.CloseDraining, "this region is being drained; connect to another region")
}
