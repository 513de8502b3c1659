package session

import (
	"context"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/transport"
)

// moveGrace is how long clients may take to move after the last one has been asked: the
// SDK waits up to 1 s, and its new connection may take 5 s.
const moveGrace = 7 * time.Second

const forever = time.Duration(math.MaxInt64)

// A clientRouting is the result of one control state: where the clients of this edge can
// connect.
type clientRouting struct {
	state    *rpc.ControlState
	left     bool     // the clients must move to other regions
	own      []string // URLs of other edges in this region
	others   []string // URLs of edges in other regions
	balanced bool     // this edge shares a URL with others, so it is behind a load balancer
}

// routing returns the routing for the newest control state.
func (s *Server) routing() *clientRouting {
	state := s.core.State()
	if o := s.lastRouting.Load(); o != nil && o.state == state {
		return o
	}
	o := newRouting(state, s.cfg.Region, s.core.Incarnation())
	s.lastRouting.Store(o)
	return o
}

// newRouting finds the edges that clients can use. Edges in regions that are not active
// are left out, unless no active region has an edge: then all are used, because any edge
// is better than none. Every edge gets the same result from the same state.
func newRouting(state *rpc.ControlState, region string, self uint64) *clientRouting {
	o := &clientRouting{state: state}
	anywhere := !slices.ContainsFunc(state.GetEdges(), func(e *rpc.Edge) bool {
		return !e.GetDraining() && rpc.InActiveRegion(state, e.GetRegion())
	})
	o.left = !anywhere && !rpc.InActiveRegion(state, region)
	var me *rpc.Edge
	for _, e := range state.GetEdges() {
		if e.GetIncarnation() == self {
			me = e
		}
	}
	for _, e := range state.GetEdges() {
		if e.GetDraining() || sameEdge(e, me) || !anywhere && !rpc.InActiveRegion(state, e.GetRegion()) {
			continue
		}
		urls := e.GetEndpoints()
		if balanced := rpc.RegionOf(state, e.GetRegion()).GetEndpoints(); len(balanced) > 0 {
			urls = balanced
		}
		list := &o.others
		if e.GetRegion() == region {
			list = &o.own
		}
		*list = append(*list, urls...)
	}
	o.own, o.others = distinct(o.own), distinct(o.others)
	o.balanced = len(rpc.RegionOf(state, region).GetEndpoints()) > 0 || slices.ContainsFunc(me.GetEndpoints(), func(url string) bool {
		return slices.Contains(o.own, url) || slices.Contains(o.others, url)
	})
	return o
}

// sameEdge reports whether e is me, or was me before a restart: a killed edge is listed until its lease ends.
func sameEdge(e, me *rpc.Edge) bool {
	return e == me || me.GetName() != "" && e.GetName() == me.GetName() && e.GetRegion() == me.GetRegion() &&
		slices.Equal(e.GetEndpoints(), me.GetEndpoints())
}

// distinct removes duplicates: all edges behind a load balancer advertise its URL.
func distinct(urls []string) []string {
	slices.Sort(urls)
	return slices.Compact(urls)
}

// OtherEndpoints lists URLs of other edges, first those in this region. The order starts
// at a random URL for each client, so that the clients of a drained region do not all
// connect to one edge. Clients that connected over TCP get no UDP endpoints, because UDP
// may be blocked in their network.
func (s *Server) OtherEndpoints(udp bool) []string {
	o := s.routing()
	urls := make([]string, 0, min(len(o.own)+len(o.others), maxHints))
	for _, list := range [][]string{o.own, o.others} {
		if len(list) == 0 {
			continue
		}
		start := rand.N(len(list))
		for i := range list {
			url := list[(start+i)%len(list)]
			if len(urls) < maxHints && (udp || !transport.OverUDP(url)) {
				urls = append(urls, url)
			}
		}
	}
	return urls
}

// RedirectsClients reports whether clients must go to other regions: operators have taken
// this region out of service, and another region can accept clients.
func (s *Server) RedirectsClients() bool { return s.routing().left }

// watchRegion runs in its own goroutine. It asks the clients to move while the region is
// being drained.
func (s *Server) watchRegion() {
	tick := time.NewTicker(drainStep)
	defer tick.Stop()
	for left := false; ; {
		select {
		case <-s.ctx.Done():
			return
		case <-tick.C:
		}
		if s.RedirectsClients() != left {
			left = !left
			s.log.Info("this region's state has changed", "region", s.cfg.Region, "left", left, "sessions", s.Count())
			s.core.SetRedirecting(left)
		}
		if left && s.Count() > 0 && !s.draining.Load() {
			s.drainRegion()
			s.core.SetRedirecting(s.RedirectsClients()) // core learns that this region is empty, which operators wait for
		}
	}
}

// drainRegion asks the clients to move, over the same time as when this edge stops. Later
// it closes the remaining connections. It ends early when the region is returned to
// service or the edge stops.
func (s *Server) drainRegion() {
	ctx, back := context.WithCancel(s.ctx)
	defer back()
	s.done.Go(func() {
		defer back()
		until(ctx, forever, func() bool { return !s.RedirectsClients() || s.draining.Load() })
	})
	s.askToMove(ctx, s.wheel.all(), s.cfg.Drain)
	until(ctx, moveGrace, func() bool { return s.Count() == 0 })
	until(ctx, answerGrace, func() bool { return s.idle() || s.Count() == 0 })
	if ctx.Err() == nil {
		s.endAll(ctx, errLeft())
	}
}

func errLeft() *protocol.Error {
	return protocol.Errorf(protocol.CloseDraining, "this region is being drained; connect to another region")
}
