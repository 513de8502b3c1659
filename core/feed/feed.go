package feed

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops/shrink"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A cursor is one subscription: it records the position of one edge in one room.
type cursor struct {
	// Set when made, never changed.
	feed *feed
	room string
	source

	// Owned by the feed's sender.
	request         rpc.Subscribe // the edge's request
	routes          *routes       // the routes with which source was last checked
	responded       bool          // whether Subscribed was sent for epoch
	fromStart       bool          // subscribed before the room existed: send all messages
	origin          origin        // whether the epoch in request belongs to this cluster
	originRequested time.Time     // when origin was first needed
	reportedAbsent  bool          // a mirror was told that the room does not exist
	updated         time.Time     // when the last update was sent
	delayedUntil    time.Time     // do not send an update before this time
	corruptReads    int           // consecutive reads that found damaged records
	members         uint64        // as last sent
	countsOnly      bool          // as last sent
	survive         string        // as last sent
	moderation      moderationCursor
	postponed       bool // the cursor is in feedWriter.bulk
	behind          bool // the cursor is waiting for a page from a store

	// Guarded by tails.mu. The sender writes epoch and next, the tail cache writes update.
	epoch  uint64
	next   uint64 // the seq to be sent next
	update update

	leaderOrigin atomic.Int32 // only with a mirror: the origin that the leader has reported

	// Guarded by feed.mu.
	dirty bool // the cursor is queued in feed.dirty, because it may have something to send
	gone  bool // unsubscribed, or replaced by a newer subscription
}

// A feed is one edge's subscriptions. Serve owns it: one goroutine reads subscriptions, the handler sends. A
// slow edge blocks only its own sender, and its cursors wait.
type feed struct {
	s         *Server
	wake      chan struct{} // capacity 1: dirty is not empty
	forMirror bool          // the subscriber is another node's mirror

	// From the hello; set before the sender starts.
	packs             bool // the subscriber accepts several frames in one gRPC message
	moderationChanges bool // the subscriber accepts changes of the moderation, in place of the whole state
	incarnation       uint64

	mu      sync.Mutex // guards the fields below, and dirty and gone of every cursor
	cursors map[string]*cursor
	peak    shrink.Peak // of cursors
	dirty   []*cursor
}

// mark queues a cursor for the sender.
func (f *feed) mark(c *cursor) {
	f.mu.Lock()
	newlyDirty := !c.dirty && !c.gone
	if newlyDirty {
		c.dirty = true
		f.dirty = append(f.dirty, c)
	}
	f.mu.Unlock()

	if newlyDirty {
		signal(f.wake)
	}
}

// read owns the receiving side of the stream.
func (f *feed) read(recv func() (*rpc.FeedRequest, error), greeted chan<- struct{}) error {
	gotHello := false
	for {
		m, err := recv()
		if err != nil {
			return err
		}

		switch r := m.GetFrame().(type) {
		case *rpc.FeedRequest_Hello:
			if gotHello || r.Hello.GetIncarnation() == 0 && !f.forMirror {
				return status.Error(codes.InvalidArgument, "send exactly one hello, with the edge's incarnation")
			}
			gotHello = true
			f.packs = r.Hello.GetPacks()
			f.incarnation = r.Hello.GetIncarnation()
			f.moderationChanges = r.Hello.GetModerationChanges()
			close(greeted)
		case *rpc.FeedRequest_Subscribe:
			if !gotHello {
				return status.Error(codes.FailedPrecondition, "the first frame must be a hello")
			}
			if err := f.subscribe(r.Subscribe); err != nil {
				return err
			}
		case *rpc.FeedRequest_Unsubscribe:
			f.unsubscribe(r.Unsubscribe.GetRoom())
		default:
			return status.Error(codes.InvalidArgument, "this version does not support the frame")
		}
	}
}

// subscribe adds a cursor. It replaces the room's previous one, if there is one.
func (f *feed) subscribe(request *rpc.Subscribe) error {
	name := request.GetRoom()
	if _, err := protocol.CanonicalRoom(name); err != nil {
		return status.Error(codes.InvalidArgument, err.Error())
	}
	if _, ok := rpc.ShardOf(f.s.shards.State(), name); !ok {
		return status.Error(codes.Unavailable, "this node does not know the cluster's placements yet; try another node")
	}

	limit := maxSubscriptions
	if f.forMirror {
		limit = maxMirrored
	}
	f.mu.Lock()
	full := len(f.cursors) >= limit && f.cursors[name] == nil
	f.mu.Unlock()
	if full {
		return status.Errorf(codes.ResourceExhausted, "a feed can have at most %d rooms", limit)
	}

	f.put(f.newCursor(name, request, f.s.routes.Load()), nil)
	return nil
}

// newCursor creates a cursor, and registers it with its source. The caller must then pass it to put.
func (f *feed) newCursor(name string, request *rpc.Subscribe, r *routes) *cursor {
	c := &cursor{feed: f, room: name, source: f.sourceOf(r, name, request.GetCut()), routes: r}
	c.request.Epoch = request.GetEpoch()
	c.request.After = request.GetAfter()
	c.request.Recent = min(request.GetRecent(), protocol.MaxRecent)
	c.request.Resume = request.GetResume()
	c.request.Sanctions = request.GetSanctions()
	c.request.Cut = request.GetCut()

	c.tails.watch(c)
	if c.mirror != nil {
		c.mirror.acquire(name)
	}
	f.s.metrics.subscriptions.Inc()
	return c
}

// put makes c the cursor of its room, and releases the previous one. If expected is not nil and is no longer the room's
// cursor, put releases c instead.
func (f *feed) put(c, expected *cursor) {
	f.mu.Lock()
	discarded := f.cursors[c.room]
	if expected != nil && expected != discarded {
		discarded = c
	} else {
		f.cursors[c.room] = c
	}
	if discarded != nil {
		discarded.gone = true
	}
	f.mu.Unlock()

	f.release(discarded)
	f.mark(c)
}

func (f *feed) unsubscribe(name string) {
	f.mu.Lock()
	c := f.cursors[name]
	if c != nil {
		shrink.Delete(&f.cursors, &f.peak, name)
		c.gone = true
	}
	f.mu.Unlock()
	f.release(c)
}

// release takes a cursor from its source. c may be nil.
func (f *feed) release(c *cursor) {
	if c == nil {
		return
	}
	c.tails.unwatch(c)
	if c.mirror != nil {
		c.mirror.release(c.room)
	}
	f.s.metrics.subscriptions.Dec()
}

func (f *feed) all() []*cursor {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Collect(maps.Values(f.cursors))
}

// close removes the remaining subscriptions after the reader has ended.
func (f *feed) close() {
	for _, c := range f.all() {
		f.unsubscribe(c.room)
	}
}

// take returns the dirty cursors in the order in which they were marked, and clears their marks. It leaves out those that
// are gone. The slice empty is reused for the next dirty cursors.
func (f *feed) take(empty []*cursor) []*cursor {
	f.mu.Lock()
	defer f.mu.Unlock()
	taken := f.dirty
	f.dirty = empty[:0]
	return slices.DeleteFunc(taken, func(c *cursor) bool {
		c.dirty = false
		return c.gone
	})
}

// isGone reports whether a cursor must send nothing more.
func (f *feed) isGone(c *cursor) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return c.gone
}

// signal wakes the goroutine that waits on c, which has capacity 1. It never blocks.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
