// Package feed sends the messages of rooms to edges, from this node's replicas or from mirrors of other nodes'.
//
// A feed is one edge's stream, with a cursor for each room. A cursor near the head reads from the room's tail in
// memory; one that is further behind reads from the store. Nothing is queued for a slow edge: its cursors fall behind.
//
// For a shard that this node does not serve, a mirror subscribes to each room once, at the nearest replica, and fills
// the tails as a replica would. When a room's source changes, its cursors continue there from their positions.
package feed

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/core/directory"
	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Config is what a Server needs from the rest of the node.
type Config struct {
	Directory *directory.Directory
	// Conn returns the connection to another node.
	Conn func(address string) (*grpc.ClientConn, error)
	// History reads from the nearest replica.
	History func(context.Context, *rpc.HistoryRequest) (*rpc.HistoryPage, error)
	// Head asks the leader of a room's shard.
	Head func(context.Context, *rpc.HeadRequest) (*rpc.HeadResponse, error)
	// DisconnectEdges returns an error if this node must not serve edges at all.
	DisconnectEdges func() error
	// Troubled reports whether this node may lack new messages.
	Troubled func() bool
	// Attached reports whether an edge is attached to this node.
	Attached func(incarnation uint64) bool
}

// A Server serves the feeds of all edges of this node.
type Server struct {
	// Set by NewServer, never changed.
	ctx     context.Context //nolint:containedctx // the lifetime of the node
	cfg     Config
	shards  *shards.Set
	reads   call.Slots
	metrics *metrics

	wg        sync.WaitGroup
	frontiers frontiers
	routes    atomic.Pointer[routes]
	waiting   tailCache // keeps the cursors that have no source; it never gets blocks
	mirrors   shards.Each[mirror]
	heads     call.Slots
	tails     shards.Each[tailCache] // of this node's replicas

	mu    sync.Mutex // guards the field below
	feeds map[*feed]*watchedFeed
}

// NewServer returns a server whose feeds end with ctx.
func NewServer(ctx context.Context, cfg Config, set *shards.Set, reg prometheus.Registerer) *Server {
	s := &Server{
		ctx: ctx, cfg: cfg, shards: set, reads: make(call.Slots, maxStoreReads), metrics: newMetrics(reg),
		heads: make(call.Slots, maxRemoteReads), frontiers: frontiers{byShard: map[uint32]frontier{}}, feeds: map[*feed]*watchedFeed{},
	}
	s.routes.Store(&routes{})
	return s
}

// Wait waits for the server's goroutines, after its context and all streams have ended.
func (s *Server) Wait() { s.wg.Wait() }

// Applied wakes the cursors of the rooms that an entry has changed. The shard's apply goroutine calls it.
func (s *Server) Applied(shard uint32, e *room.Effects) { s.tails.Of(shard).applied(e) }

// Restored wakes all cursors of a shard whose state a snapshot has replaced.
func (s *Server) Restored(shard uint32) { s.tails.Of(shard).restored() }

// CheckVoters tells the subscribers of a shard's rooms if a change of voters has changed what they survive.
func (s *Server) CheckVoters(shard *replica.Shard) {
	if shard.ID() != shards.ControlID {
		s.tails.Of(shard.ID()).setSurvive(s.shards.Survives(shard))
	}
}

// Serve serves one edge's subscriptions until the stream ends.
func (s *Server) Serve(stream rpc.Core_FeedServer) error { return s.serve(stream, false) }

// ServeMirror serves the mirror of another node until the stream ends.
func (s *Server) ServeMirror(stream rpc.Peer_FeedServer) error { return s.serve(stream, true) }

func (s *Server) serve(stream rpc.Core_FeedServer, forMirror bool) error {
	ctx, cancel := context.WithCancel(stream.Context())
	defer cancel()

	f := &feed{s: s, forMirror: forMirror, wake: make(chan struct{}, 1), cursors: map[string]*cursor{}}
	greeted := make(chan struct{})
	broken := make(chan error, 2) // for the reader and for Sweep
	s.wg.Go(func() {              // ends at the latest when the handler has returned
		broken <- f.read(stream.Recv, greeted)
		f.close()
	})

	select {
	case <-greeted:
	case err := <-broken:
		return call.StreamStatus(err)
	case <-time.After(call.HelloTimeout):
		return status.Error(codes.DeadlineExceeded, "no hello")
	case <-s.ctx.Done():
		return call.ErrClosing
	}

	if err := s.cfg.DisconnectEdges(); err != nil && !forMirror {
		return err
	}
	s.watch(f, broken)
	defer s.remove(f)

	// An edge that connects through a mesh cannot know which node it has reached. The header confirms that this node
	// serves the feed.
	if err := stream.SendHeader(nil); err != nil {
		return err
	}

	s.metrics.feeds.Inc()
	defer s.metrics.feeds.Dec()
	w := &feedWriter{s: s, feed: f, stream: feedPacker{send: stream.Send, packs: f.packs}, finishedReads: make(chan storeRead, 1+maxRemoteReads)}
	return w.send(ctx, broken)
}

// A watchedFeed is an open feed that Sweep may end.
type watchedFeed struct {
	end        chan<- error // has space for one error
	straySince time.Time    // when the feed was first found stray on a node with problems, or zero
}

// Sweep ends all feeds of a node that is unfit, and the stray feeds of a node with problems. A feed is stray if a
// mesh has sent its edge's attach to another node. That edge is not told this node's health, so it would never leave.
func (s *Server) Sweep(now time.Time) {
	unfitErr := s.cfg.DisconnectEdges()
	troubled := s.cfg.Troubled()

	s.mu.Lock()
	defer s.mu.Unlock()
	for f, w := range s.feeds {
		err := unfitErr
		switch {
		case f.forMirror: // the other node evaluates each replica by its report
			continue
		case err != nil:
			// The node is unfit, so the feed is ended below.
		case !troubled || s.cfg.Attached(f.incarnation):
			w.straySince = time.Time{}
		case w.straySince.IsZero():
			w.straySince = now
		case now.Sub(w.straySince) >= strayFeedLasts:
			err = status.Errorf(codes.Unavailable, "core node %s may lack new messages; subscribe at another one", s.shards.Self().GetId())
		}
		if err != nil {
			w.end <- err
			delete(s.feeds, f)
		}
	}
}

// watch lets Sweep end a feed, until remove is called. Sweep sends at most one error to end.
func (s *Server) watch(f *feed, end chan<- error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.feeds[f] = &watchedFeed{end: end}
}

func (s *Server) remove(f *feed) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.feeds, f)
}
