package routing

import (
	"math/rand/v2"
	"slices"

	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/transport"
)

// DrainLimited reports whether this region is draining, but the others have no room for all its
// clients. The edge then keeps serving and accepting clients.
func (r *Router) DrainLimited() bool { return r.limited(r.routes()) }

func (r *Router) limited(o *routes) bool {
	return o.left && o.draining && (r.held.Load() || r.cluster.DrainQuota().GetLimited())
}

// HoldDrain keeps the drain limited until release is called. While clients move, this edge may
// report them gone before their new edge counts them, and then the rest only seem to fit.
func (r *Router) HoldDrain() (release func()) {
	r.held.Store(true)
	return func() { r.held.Store(false) }
}

// DrainEndpoints is OtherEndpoints with the edges that have room first. While the drain is limited,
// it lists only those and then this edge, so that a client that finds them full comes back.
func (r *Router) DrainEndpoints(udp bool) []string {
	o := r.routes()
	var urls []string
	add := func(list []string, limit int) {
		for _, url := range list {
			if len(urls) < limit && (udp || !transport.OverUDP(url)) && !slices.Contains(urls, url) {
				urls = append(urls, url)
			}
		}
	}
	targets := r.cluster.DrainQuota().GetTargets()
	for _, i := range rand.Perm(len(targets)) {
		add(o.urlsOf(targets[i]), maxHints)
	}
	if r.limited(o) {
		add(o.urlsOf(r.cluster.Incarnation()), 2*maxHints)
	} else {
		add(r.OtherEndpoints(udp), maxHints)
	}
	return urls
}

// urlsOf returns the URLs that lead to an edge; none if it does not accept clients.
func (o *routes) urlsOf(incarnation uint64) []string {
	i := slices.IndexFunc(o.state.GetEdges(), func(e *rpc.Edge) bool { return e.GetIncarnation() == incarnation })
	if i < 0 || o.state.Edges[i].GetDraining() {
		return nil
	}
	e := o.state.Edges[i]
	if balancers := slices.Clone(rpc.RegionOf(o.state, e.GetRegion()).GetEndpoints()); len(balancers) > 0 {
		rand.Shuffle(len(balancers), func(a, b int) { balancers[a], balancers[b] = balancers[b], balancers[a] })
		return balancers
	}
	return e.GetEndpoints()
}
