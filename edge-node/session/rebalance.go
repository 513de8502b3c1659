package session

import (
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"github.com/barrage-im/barrage/edge-node/auth"
	"github.com/barrage-im/barrage/edge-node/rebalance"
	"github.com/barrage-im/barrage/edge-node/routing"
	"github.com/barrage-im/barrage/protocol/ops/steady"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// lingerFor is how long a moved user stays in the member list of this edge, in steps. Otherwise
// core could hear of the leave before the new edge's join, and announce both.
const lingerFor = 5

// balance is the server's state of rebalancing.
type balance struct {
	mu        sync.Mutex // guards the fields below; no session's lock is taken while it is held
	planner   rebalance.Planner
	lingering [lingerFor][]lingerer // by step, the newest first
}

// A lingerer is a user who has moved to another edge, but is still listed as a member of a room on this one.
type lingerer struct{ room, user string }

func seconds(nano int64) rebalance.Time { return rebalance.Time(nano / int64(time.Second)) }

func (s *Server) seconds() rebalance.Time { return seconds(steady.Nano(s.now())) }

// withPlanner calls f with the planner.
func (s *Server) withPlanner(f func(*rebalance.Planner)) {
	s.balance.mu.Lock()
	defer s.balance.mu.Unlock()
	f(&s.balance.planner)
}

// watchShare runs in its own goroutine. It reports this edge's load, which drains need even if
// rebalancing is off, and asks clients to move while this edge has too many.
func (s *Server) watchShare() {
	tick := time.NewTicker(rebalance.StepEvery)
	defer tick.Stop()

	previousState := rpc.EdgeLoad_OFF
	for {
		select {
		case <-s.ctx.Done():
			return
		case <-tick.C:
		}

		share := s.Core.Share()
		served := s.Core.Service().Problem == nil
		if !served || s.draining.Load() {
			share = nil
		}

		load := &rpc.EdgeLoad{}
		if s.Rebalance {
			load = s.rebalance(share)
		}
		switch {
		case !served:
			load.State = rpc.EdgeLoad_UNAVAILABLE
		case !s.Rebalance:
			load.State = rpc.EdgeLoad_OFF
		case s.Core.State().GetLevel() < rpc.LevelRebalancing:
			load.State = rpc.EdgeLoad_OFF
		}

		load.Capacity = uint32(max(s.cfg.MaxConnections, 0))
		if s.Core.State().GetLevel() >= rpc.LevelCapacity {
			s.Capacity.Report(load)
		}
		load.Busy = s.Overload.Busy() && s.Core.State().GetLevel() >= rpc.LevelOverload
		s.Core.ReportLoad(load)

		s.met.share.Set(float64(share.GetFair()))
		if load.State != previousState {
			s.met.setRebalancing(load.State)
			s.logRebalancing(previousState, load.State, share)
			previousState = load.State
		}

		s.endLingering()
	}
}

func (s *Server) logRebalancing(old, current rpc.EdgeLoad_State, share *rpc.Share) {
	log := s.Log.With("sessions", s.Count(), "share", share.GetFair())
	switch {
	case current == rpc.EdgeLoad_MOVING:
		log.Info("this edge has more than its share of clients; asking some to move")
	case current == rpc.EdgeLoad_STUCK:
		log.Warn("moved clients do not reach the emptier edges; trying again later. Check that the load balancer uses all edges and is not sticky, and that clients can reach the URLs in advertise")
	case current == rpc.EdgeLoad_WAITING:
		log.Info("this edge has more than its share of clients, but they have moved recently, ignore the request or cannot move")
	case old == rpc.EdgeLoad_MOVING:
		log.Info("rebalancing has ended", "state", strings.ToLower(current.String()))
	}
}

// rebalance does one step of the planner.
func (s *Server) rebalance(share *rpc.Share) (load *rpc.EdgeLoad) {
	in := rebalance.Input{Now: s.seconds(), Share: share, Sessions: s.Count()}
	// Searching for a movable client is slow and locks sessions, so do it only on demand and outside the planner's lock.
	var wanted bool
	s.withPlanner(func(p *rebalance.Planner) { wanted = p.WantsClients(in.Now) })
	in.Movable = wanted && len(s.choose(1, in.Now, s.Router.Targets(share.GetTargets()))) > 0

	var moves int
	s.withPlanner(func(p *rebalance.Planner) {
		moves = p.Step(in)
		load = p.Load()
	})
	if moves == 0 {
		return load
	}

	targets := s.Router.Targets(share.GetTargets())
	for i, session := range s.choose(moves, in.Now, targets) {
		s.withPlanner(func(p *rebalance.Planner) { p.Requested(in.Now) })
		s.met.rebalanced.Inc()

		session.mu.Lock()
		session.mark = rebalance.RequestedAt(in.Now)
		session.mu.Unlock()

		edges := targets[session.conn.Info().Transport]
		session.sendReconnect("rebalancing", 0, rebalance.StepEvery, edges[i%len(edges)])
	}
	return load
}

// choose returns up to n sessions that should be asked to move.
func (s *Server) choose(n int, now rebalance.Time, targets routing.Targets) []*Session {
	var chooser rebalance.Chooser
	s.withPlanner(func(p *rebalance.Planner) { chooser = p.Chooser(now) })

	all := s.wheel.all()
	return rebalance.Choose(chooser, n, func(yield func(*Session, rebalance.Client) bool) {
		// Shuffle while iterating, because neighbours in the wheel are often alike.
		for i := range all {
			j := i + rand.N(len(all)-i)
			c := all[j]
			all[j] = all[i]
			if len(targets[c.conn.Info().Transport]) == 0 {
				continue
			}

			c.mu.Lock()
			client := rebalance.Client{Mark: c.mark, Published: rebalance.Time(c.published.Load())}
			movable := c.phase == connected && c.greeted && !c.beat.IsProbe()
			c.mu.Unlock()
			if movable && !yield(c, client) {
				return
			}
		}
	})
}

// onConnect reads a client's recent moves from the resume token that it has brought. It returns them as the new
// connection's mark, together with the resume token for the client's next connection.
func (s *Server) onConnect(last resume) (mark rebalance.Mark, next resume) {
	next.edge = uint32(s.Core.Incarnation())
	if last.session == "" {
		return mark, next
	}

	// A resume token travels between edges, so it uses the control shard's clock, in seconds. A mark uses this edge's
	// clock.
	now := s.seconds()
	controlNow := s.Core.ControlTime() / 1000
	if last.moves > 0 && last.moved >= controlNow-rebalance.Cooldown {
		mark = rebalance.Mark{At: now - rebalance.Time(max(controlNow-last.moved, 0)), Moves: last.moves}
	}

	s.withPlanner(func(p *rebalance.Planner) { mark = p.Arrived(now, mark, last.edge != next.edge) })
	if mark.At != 0 {
		next.moves = mark.Moves
		next.moved = controlNow - int64(now-mark.At)
	}
	return mark, next
}

// recordMove notes that a client has left because it was asked. Call it before the session leaves its rooms.
func (s *Server) recordMove(mark rebalance.Mark, claims *auth.Claims, seats []joinedRoom) {
	// An extra Enter keeps the user in the member list until endLingering.
	var stays []lingerer
	for _, seat := range seats {
		if seat.joined && seat.member.Room().Policy().GetPresenceEvents() {
			s.Core.Enter(seat.room, claims.User, s.Rooms.ShownName(seat.room, claims.Name), claims.Profile)
			stays = append(stays, lingerer{seat.room, claims.User})
		}
	}

	s.balance.mu.Lock()
	defer s.balance.mu.Unlock()
	if mark == rebalance.RequestedAt(mark.At) { // the planner asked for this move; it was no redirect of a busy edge
		s.balance.planner.Left(mark.At)
	}
	s.balance.lingering[0] = append(s.balance.lingering[0], stays...)
}

// endLingering advances one step, and removes the users who have lingered for lingerFor steps.
func (s *Server) endLingering() {
	b := &s.balance
	b.mu.Lock()
	due := b.lingering[lingerFor-1]
	copy(b.lingering[1:], b.lingering[:])
	b.lingering[0] = nil
	b.mu.Unlock()

	for _, l := range due {
		s.Core.Exit(l.room, l.user)
	}
}
