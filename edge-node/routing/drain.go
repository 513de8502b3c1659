package routing

import (
	"math/rand/v2"
	"slices"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// DrainLimited reports whether this region is draining, but the others lack the spare capacity for all its
// clients. The edge then keeps serving and accepting clients.
func (r *Router) DrainLimited() bool { return r.limited(r.routes()) }

func (r *Router) limited(table *routes) bool {
	return table.mustLeave && table.draining && (r.limitPinned.Load() || r.cluster.DrainQuota().GetLimited())
}

// PinDrainLimit keeps the drain limited until release is called. While clients move, this edge may report them gone before
// their new edge counts them. The other regions would then wrongly seem to have capacity for all remaining clients.
func (r *Router) PinDrainLimit() (release func()) {
	r.limitPinned.Store(true)
	return func() { r.limitPinned.Store(false) }
}

// DrainEndpoints lists the URLs for a client that leaves a draining region, beginning with the edges that have spare
// capacity. Normally OtherEndpoints follow. While the drain is limited, only this edge follows, so that a client that
// finds the others full comes back.
func (r *Router) DrainEndpoints(udp bool) []string {
	table := r.routes()
	var urls []string
	add := func(list []string, limit int) {
		for _, url := range list {
			if len(urls) < limit && allowed(url, udp) && !slices.Contains(urls, url) {
				urls = append(urls, url)
			}
		}
	}

	targets := r.cluster.DrainQuota().GetTargets()
	for _, i := range rand.Perm(len(targets)) {
		add(table.urlsOf(targets[i]), maxHints)
	}

	if r.limited(table) {
		// The higher limit leaves space for this edge even if the targets have filled the list.
		add(table.urlsOf(r.cluster.Incarnation()), 2*maxHints)
	} else {
		add(r.OtherEndpoints(udp), maxHints)
	}
	return urls
}

// urlsOf returns the URLs that lead to an edge; none if it does not accept clients.
func (table *routes) urlsOf(incarnation uint64) []string {
	i := slices.IndexFunc(table.state.GetEdges(), func(e *rpc.Edge) bool { return e.GetIncarnation() == incarnation })
	if i < 0 || table.state.Edges[i].GetDraining() {
		return nil
	}

	e := table.state.Edges[i]
	if balancers := slices.Clone(rpc.RegionOf(table.state, e.GetRegion()).GetEndpoints()); len(balancers) > 0 {
		rand.Shuffle(len(balancers), func(a, b int) { balancers[a], balancers[b] = balancers[b], balancers[a] })
		return balancers
	}
	return e.GetEndpoints()
}
