// Package lane takes the commands of edges to the leaders of their shards, and brings the results back in order.
//
// A lane is one edge's commands to one shard. If this node leads the shard, it submits them; otherwise a relay carries
// them to the leader's node. Whenever an outcome is unknown the lane is reset, and the edge sends its unanswered
// commands again. So nothing here is durable: the state machine (core/room) recognises what it has already applied.
package lane

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/traffic"
	"github.com/barrage-im/barrage/protocol/cluster/demand"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Shards say where the shards are.
type Shards interface {
	// Open returns this node's replica of a room shard, or nil if it has none that is of use.
	Open(shard uint32) *replica.Shard
	Leader(shard uint32) (id, address string, ok bool)
}

// Config is what a Router needs.
type Config struct {
	Node   string // this node's ID
	Shards Shards
	// Conn returns the connection to another node.
	Conn func(address string) (*grpc.ClientConn, error)
	// Traffic is told about each proposal that is relayed.
	Traffic *traffic.Monitor
	// SubmitTraced submits a proposal that has traced messages.
	SubmitTraced func(shard *replica.Shard, edge uint64, p *rpc.Proposal, done replica.Done)
}

// A Router tracks the edges that are attached to this node, and the relays to other nodes.
type Router struct {
	// Set by NewRouter, never changed.
	ctx     context.Context //nolint:containedctx // the lifetime of the node
	cfg     Config
	log     *slog.Logger
	metrics *metrics

	wg     sync.WaitGroup
	demand demand.Table // for the full rooms of the shards that this node leads

	mu     sync.Mutex        // guards the fields below
	edges  map[uint64]*Edge  // by incarnation
	relays map[string]*relay // by address
}

// NewRouter returns a router whose relays end with ctx.
func NewRouter(ctx context.Context, cfg Config, log *slog.Logger, reg prometheus.Registerer) *Router {
	return &Router{ctx: ctx, cfg: cfg, log: log, metrics: newMetrics(reg), edges: map[uint64]*Edge{}, relays: map[string]*relay{}}
}

// sharesOf returns an edge's shares of the full rooms whose offers a proposal reports.
func (r *Router) sharesOf(edge uint64, p *rpc.Proposal) []*rpc.RoomShare {
	if len(p.GetOffers()) == 0 {
		return nil
	}
	return r.demand.Report(edge, p.GetOffers(), time.Now())
}

// Wait waits for the router's goroutines, after its context and all streams have ended.
func (r *Router) Wait() { r.wg.Wait() }

// Attach registers e as the edge of an incarnation, and fences an older one.
func (r *Router) Attach(e *Edge, incarnation uint64) error {
	e.incarnation = incarnation
	r.mu.Lock()
	defer r.mu.Unlock()

	old := r.edges[e.incarnation]
	switch {
	case old != nil && old.identity != e.identity:
		return status.Error(codes.PermissionDenied, "this incarnation belongs to another identity")
	case old == nil && len(r.edges) >= maxEdges:
		return status.Errorf(codes.ResourceExhausted, "%d edges are attached to this node, which is its limit; attach to another one", maxEdges)
	}

	if old != nil {
		close(old.fenced)
	}
	r.edges[e.incarnation] = e
	r.metrics.edges.Set(float64(len(r.edges)))
	return nil
}

// Detach removes an edge, unless a newer one has replaced it.
func (r *Router) Detach(e *Edge) {
	e.lanes.close()

	r.mu.Lock()
	defer r.mu.Unlock()
	if r.edges[e.incarnation] == e {
		delete(r.edges, e.incarnation)
		r.metrics.edges.Set(float64(len(r.edges)))
	}
}

// edge returns the edge that is attached under an incarnation, or nil.
func (r *Router) edge(incarnation uint64) *Edge {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.edges[incarnation]
}

// eachEdge calls visit for all attached edges.
func (r *Router) eachEdge(visit func(*Edge)) {
	r.mu.Lock()
	all := slices.Collect(maps.Values(r.edges))
	r.mu.Unlock()
	for _, e := range all {
		visit(e)
	}
}

// Attached reports whether an edge is attached to this node.
func (r *Router) Attached(incarnation uint64) bool { return r.edge(incarnation) != nil }

// Edges returns the number of attached edges.
func (r *Router) Edges() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.edges)
}

// ResetStale resets the lanes whose proposals were sent to a node that is no longer the shard's leader. It does not
// wait for the relay to break, because the connections to a node that was partitioned stay open for a while.
func (r *Router) ResetStale(shard uint32) {
	_, address, ok := r.cfg.Shards.Leader(shard)
	if !ok {
		return // the next leader may be the same node
	}
	r.eachEdge(func(e *Edge) {
		e.lanes.resetVia(func(via *relay) bool { return via != nil && via.address != address }, shard)
	})
}
