// Package routing tells clients where else they can connect, and when. It reads the edges and
// regions from the cluster's state; package session passes the result on to its clients.
package routing

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barrage-im/barrage/protocol/cluster/survey"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/transport"
	"github.com/barrage-im/barrage/protocol/wire"
)

const (
	// MinWait is the shortest time over which reconnecting clients are spread.
	MinWait = time.Second
	// The time grows by waitPerClose for each connection closed in the last closeWindow, up to
	// maxWait.
	waitPerClose = 2 * time.Millisecond
	closeWindow  = 10 * time.Second
	maxWait      = time.Minute
	// maxHints is the number of other endpoints that a client is given.
	maxHints = 8
)

// Cluster is this edge's view of the cluster.
type Cluster interface {
	State() *rpc.ControlState
	Incarnation() uint64 // identifies this edge in State
	DrainQuota() *rpc.DrainQuota
}

// A Router knows where the clients of one edge can go. Any goroutine may use it.
type Router struct {
	// Set by New, never changed.
	cluster Cluster
	region  string

	last        atomic.Pointer[routes] // result for the last state that was checked
	closes      closeRate
	limitPinned atomic.Bool // see PinDrainLimit
}

// New returns the Router of an edge in region. reg may be nil.
func New(cluster Cluster, region string, reg prometheus.Registerer) (*Router, error) {
	r := &Router{cluster: cluster, region: region}
	if reg == nil {
		return r, nil
	}

	regionLeft := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "barrage_edge_region_left", Help: "1 while clients are sent to other regions, because this one is not active.",
	}, func() float64 {
		if r.RedirectsClients() {
			return 1
		}
		return 0
	})
	if err := reg.Register(regionLeft); err != nil {
		return nil, fmt.Errorf("register routing metrics: %w", err)
	}
	return r, nil
}

// RedirectsClients reports whether clients must go to other regions: operators have taken
// this region out of service, and the other regions can accept its clients.
func (r *Router) RedirectsClients() bool {
	table := r.routes()
	return table.mustLeave && !r.limited(table)
}

// OtherEndpoints lists URLs of other edges, first those in this region. The order starts
// at a random URL for each client, so that the clients of a drained region do not all
// connect to one edge. Clients that connected over TCP get no UDP endpoints, because UDP
// may be blocked in their network.
func (r *Router) OtherEndpoints(udp bool) []string {
	table := r.routes()
	own := table.own
	if r.limited(table) {
		own = table.waiting
	}

	urls := make([]string, 0, min(len(own)+len(table.others), maxHints))
	for _, list := range [][]string{own, table.others} {
		if len(list) == 0 {
			continue
		}
		start := rand.N(len(list))
		for i := range list {
			url := list[(start+i)%len(list)]
			if len(urls) < maxHints && allowed(url, udp) {
				urls = append(urls, url)
			}
		}
	}
	return urls
}

// allowed reports whether a client may be sent to url. udp says whether it has connected over UDP.
func allowed(url string, udp bool) bool { return udp || !transport.OverUDP(url) }

// Balanced reports whether this edge is behind a load balancer.
func (r *Router) Balanced() bool { return r.routes().balanced }

// Hint says where a disconnected client should reconnect, and how long it should wait first. The
// more clients were disconnected recently, the longer the range, so that they do not all
// reconnect at once.
func (r *Router) Hint(udp bool, reason string, minMS int64) *wire.Reconnect {
	wait := MinWait + time.Duration(r.closes.add(time.Now()))*waitPerClose
	minimum := uint64(max(minMS, 0))
	return &wire.Reconnect{
		Reason: reason, WaitMinMs: minimum, WaitMaxMs: minimum + uint64(min(wait, maxWait).Milliseconds()), Endpoints: r.OtherEndpoints(udp),
	}
}

// routes are the result of one control state: where the clients of this edge can
// connect.
type routes struct {
	state     *rpc.ControlState
	mustLeave bool     // the clients must move to other regions
	draining  bool     // the region is being drained, so its clients move only while other regions have capacity
	own       []string // URLs of other edges in this region
	waiting   []string // URLs of other edges in this region while it is not active; they accept clients while its drain is limited
	others    []string // URLs of edges in other regions
	balanced  bool     // this edge shares a URL with others, so it is behind a load balancer

	advertised []string // this edge's own URLs
}

// routes returns the routes for the newest control state.
func (r *Router) routes() *routes {
	state := r.cluster.State()
	if table := r.last.Load(); table != nil && table.state == state {
		return table
	}
	table := newRoutes(state, r.region, r.cluster.Incarnation())
	r.last.Store(table)
	return table
}

// newRoutes finds the edges that clients can use. Edges in regions that are not active
// are left out, unless no active region has an edge: then all are used, because any edge
// is better than none. Every edge gets the same result from the same state.
func newRoutes(state *rpc.ControlState, region string, self uint64) *routes {
	table := &routes{state: state, draining: rpc.RegionOf(state, region).GetState() == rpc.RegionDraining}
	noActiveEdge := !survey.HasActiveEdge(state)
	table.mustLeave = !noActiveEdge && !rpc.InActiveRegion(state, region)

	var me *rpc.Edge
	for _, e := range state.GetEdges() {
		if e.GetIncarnation() == self {
			me = e
		}
	}

	for _, e := range state.GetEdges() {
		if e.GetDraining() || sameEdge(e, me) {
			continue
		}
		urls := e.GetEndpoints()
		// If a region has endpoints of its own, they are load balancers, and replace the URLs of its edges.
		if balanced := rpc.RegionOf(state, e.GetRegion()).GetEndpoints(); len(balanced) > 0 {
			urls = balanced
		}

		usable := noActiveEdge || rpc.InActiveRegion(state, e.GetRegion())
		local := e.GetRegion() == region
		switch {
		case usable && local:
			table.own = append(table.own, urls...)
		case usable:
			table.others = append(table.others, urls...)
		case local:
			table.waiting = append(table.waiting, urls...)
		}
	}

	table.advertised = me.GetEndpoints()
	table.own = distinct(table.own)
	table.waiting = distinct(table.waiting)
	table.others = distinct(table.others)

	sharesURL := slices.ContainsFunc(table.advertised, func(url string) bool {
		return slices.Contains(table.own, url) || slices.Contains(table.others, url)
	})
	table.balanced = sharesURL || len(rpc.RegionOf(state, region).GetEndpoints()) > 0
	return table
}

// sameEdge reports whether two entries describe the same edge, possibly before and after a restart. A killed edge is
// listed until its lease ends.
func sameEdge(e, me *rpc.Edge) bool {
	if e == me {
		return true
	}

	sameName := me.GetName() != "" && e.GetName() == me.GetName()
	return sameName && e.GetRegion() == me.GetRegion() && slices.Equal(e.GetEndpoints(), me.GetEndpoints())
}

// distinct removes duplicates: all edges behind a load balancer advertise its URL.
func distinct(urls []string) []string {
	slices.Sort(urls)
	return slices.Compact(urls)
}

// closeRate counts recent closes.
type closeRate struct {
	mu    sync.Mutex // guards the fields below
	count int64
	since time.Time
}

// add counts a close, and returns the number of closes in the current window.
func (c *closeRate) add(now time.Time) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if now.Sub(c.since) > closeWindow {
		c.count, c.since = 0, now
	}
	c.count++
	return c.count
}
