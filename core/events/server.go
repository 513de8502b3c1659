// Package events reads the event queues of a shard for the federation processes that deliver webhooks. It admits one
// reader for each webhook and queue, and writes the acknowledged cursors to the shard's log. Delivery is at least once.
package events

import (
	"context"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	// maxOpenEvents bounds the messages with events that a reader has not acknowledged. So delivery does not wait for a
	// round trip between regions after every message.
	maxOpenEvents = 4
	// readEvery is the shortest interval between the reads of a stream that keeps up. A frame costs as much as dozens of
	// events, and so does the request that delivers it. The first event after a pause does not wait.
	readEvery = 100 * time.Millisecond
	// takeOverAfter is how long a reader of events may acknowledge nothing before another one replaces it.
	takeOverAfter = 10 * time.Second
	// cursorsEvery is the shortest time between two log entries with the cursors of webhooks.
	cursorsEvery = time.Second
	// maxStoreReads bounds the concurrent reads of events, so that they do not slow down live messages on the disk.
	maxStoreReads = 4
)

// A Server serves the readers of the shards that this node leads.
type Server struct {
	ctx     context.Context //nolint:containedctx // the lifetime of the node
	shards  *shards.Set
	readers *eventReaders
	reads   call.Slots
	metrics *metrics
	wg      sync.WaitGroup
}

// NewServer returns a server whose streams end with ctx.
func NewServer(ctx context.Context, set *shards.Set, reg prometheus.Registerer) *Server {
	return &Server{ctx: ctx, shards: set, readers: newEventReaders(), reads: make(call.Slots, maxStoreReads), metrics: newMetrics(reg)}
}

// Wait waits for the server's goroutines, after its context and all streams have ended.
func (s *Server) Wait() { s.wg.Wait() }

// Restored ends the streams of a shard whose state a snapshot or a split has replaced.
func (s *Server) Restored(shard uint32) { s.readers.evict(shard) }

// checkLocal returns an error for a shard that only other nodes may have. This node may not even know of it yet.
func (s *Server) checkLocal(shard uint32) error {
	if shard == shards.ControlID || s.shards.Get(shard) != nil || s.shards.State().GetLayout() == nil {
		return nil
	}
	return status.Errorf(codes.Unavailable, "%s has no replica of shard %d: ask the shard's leader", s.shards.Self().GetId(), shard)
}

// Applied wakes readers, and counts what was lost.
func (s *Server) Applied(shard uint32, e *room.Effects) {
	// Both are bit masks of queues: those with new events, and those in which text was erased.
	if e.QueuesWithEvents|e.QueuesWithErasure != 0 {
		s.readers.notify(shard, e.QueuesWithEvents, e.QueuesWithErasure)
	}
	if e.Split != nil {
		s.readers.evict(shard)
	}
	if e.EventsExpired > 0 {
		s.metrics.eventsLost.WithLabelValues("age").Add(float64(e.EventsExpired))
	}
	if e.EventsOverflowed > 0 {
		s.metrics.eventsLost.WithLabelValues("bytes").Add(float64(e.EventsOverflowed))
	}
}

// LogDelivered writes to a shard's Raft log how far webhooks have received its events, if this node leads the shard.
func (s *Server) LogDelivered(shard *replica.Shard) {
	if !shard.IsLeader() {
		s.readers.removeShard(shard.ID())
		return
	}
	var cursors []*rpc.EventsCursor
	shards.ViewRooms(shard, func(rooms *room.Shard) {
		cursors = s.readers.unlogged(shard.ID(), func(r round, queue uint32) uint64 {
			w, cursor := rooms.Webhook(r.webhook, queue)
			if w == nil || rooms.Replays(r.webhook) != r.replays {
				// The webhook was removed or replayed. The highest possible cursor makes unlogged discard the outdated
				// one.
				return 1<<64 - 1
			}
			return cursor
		})
	})
	submitCursors(shard, cursors) // repeated until the log has them
}

func submitCursors(shard *replica.Shard, cursors []*rpc.EventsCursor) {
	if len(cursors) == 0 {
		return
	}
	batch := shards.LeaderBatch(&rpc.Command{Op: &rpc.Command_EventsDelivered{EventsDelivered: &rpc.EventsDelivered{Cursors: cursors}}})
	shard.Submit(batch, func(int, any, error) {})
}

type metrics struct {
	events     prometheus.Counter
	eventsLost *prometheus.CounterVec
}

func newMetrics(reg prometheus.Registerer) *metrics {
	with := promauto.With(reg)
	m := &metrics{
		events: with.NewCounter(prometheus.CounterOpts{
			Name: "barrage_core_events_total",
			Help: "Events of rooms that were sent to federation processes for webhooks, repeated ones included.",
		}),
		eventsLost: with.NewCounterVec(prometheus.CounterOpts{
			Name: "barrage_core_events_lost_total",
			Help: "References to events that were deleted before all webhooks had received them. Every node counts them.",
		}, []string{"reason"}),
	}
	// An alert on an increase misses the first event of a series that does not start at 0.
	for _, reason := range []string{"age", "bytes"} {
		m.eventsLost.WithLabelValues(reason)
	}
	return m
}
