package events

import (
	"context"
	"errors"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/core/room/outbox"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Follow reads one queue of a shard for one webhook. The stream ends when this node no longer leads the shard, when another
// reader has taken over, and after a replay, a purge, an erasure or a split. None of these returns an error, because a
// service mesh would count it against the node.
func (s *Server) Follow(stream rpc.Events_FollowServer) error {
	ctx, cancel := context.WithCancel(stream.Context())
	defer cancel()

	starts := make(chan *rpc.FollowStart, 1)
	acks := make(chan uint64)
	broken := make(chan error, 1)
	s.wg.Go(func() { broken <- receiveAcks(ctx, stream.Recv, starts, acks) }) // ends at the latest when the handler has returned

	timer := time.NewTimer(call.HelloTimeout)
	defer timer.Stop()
	var start *rpc.FollowStart
	select {
	case start = <-starts:
	case err := <-broken:
		return call.StreamStatus(err)
	case <-timer.C:
		return status.Error(codes.DeadlineExceeded, "send a start as the first frame")
	case <-s.ctx.Done():
		return call.ErrClosing
	}

	f := &eventStream{s: s, stream: stream, acks: acks, broken: broken, webhook: start.GetWebhook(), at: eventQueue{start.GetShard(), start.GetQueue()}}
	if err := s.checkLocal(start.GetShard()); err != nil {
		return err
	}
	f.shard = s.shards.RoomShard(start.GetShard())
	if f.shard == nil || start.GetQueue() >= rpc.EventQueues {
		return status.Errorf(codes.InvalidArgument, "there is no queue %d of a shard %d with rooms; a shard has queues 0 to %d", start.GetQueue(), start.GetShard(), rpc.EventQueues-1)
	}

	stop := context.AfterFunc(s.ctx, cancel)
	defer stop()
	return f.run(ctx)
}

// receiveAcks owns the receiving side of the stream.
func receiveAcks(ctx context.Context, recv func() (*rpc.FollowRequest, error), starts chan<- *rpc.FollowStart, acks chan<- uint64) error {
	for started := false; ; {
		m, err := recv()
		if err != nil {
			return err
		}

		switch r := m.GetFrame().(type) {
		case *rpc.FollowRequest_Start:
			if started {
				return status.Error(codes.InvalidArgument, "send only one start")
			}
			started = true
			starts <- r.Start
		case *rpc.FollowRequest_Ack:
			if !started {
				return status.Error(codes.FailedPrecondition, "the first frame must be a start")
			}
			select {
			case acks <- r.Ack.GetCursor():
			case <-ctx.Done():
				return ctx.Err()
			}
		default:
			return status.Error(codes.InvalidArgument, "this version does not support the frame")
		}
	}
}

// An eventStream is one call of Follow. The queue that it reads contains numbered references to events, and a cursor is
// such a number.
type eventStream struct {
	s       *Server
	stream  rpc.Events_FollowServer
	shard   *replica.Shard
	webhook string
	at      eventQueue
	acks    <-chan uint64
	broken  <-chan error
	reader  *eventReader
	round   round

	readCursor uint64            // the number up to which references were read
	pending    []*rpc.RoomEvents // read, but not sent yet
	unacked    []uint64          // cursors that were sent and are not acknowledged
	lastSent   uint64            // the highest cursor that was sent
}

func (f *eventStream) run(ctx context.Context) error {
	leaderChanged := f.shard.LeaderChanges()
	switch err := f.shard.Verify(ctx); {
	case errors.Is(err, replica.ErrNotLeader):
		leader, _, _ := f.shard.Leader()
		return status.Errorf(codes.Unavailable, "%s does not lead shard %d: ask the leader, %q", f.s.shards.Self().GetId(), f.at.shard, leader)
	case err != nil:
		return status.Error(codes.Unavailable, err.Error())
	}
	if err := f.awaitWebhook(ctx); err != nil {
		return err
	}

	reader, err := f.s.readers.admit(ctx, f.at, f.webhook, leaderChanged)
	if err != nil {
		return status.FromContextError(err).Err()
	}
	if reader == nil {
		return nil // the leader has changed
	}
	f.reader = reader
	defer f.s.readers.leave(f.at, f.webhook, reader)

	// This node may know of acknowledgements that are not in the log yet.
	_, cursor, replays := f.hook()
	f.round = round{f.webhook, replays}
	f.readCursor = max(cursor, f.s.readers.cursor(f.at, f.round))
	f.lastSent = f.readCursor
	if err := f.stream.Send(&rpc.FollowResponse{Frame: &rpc.FollowResponse_Admitted{Admitted: &rpc.FollowAdmitted{Cursor: f.readCursor, Replays: replays}}}); err != nil {
		return err
	}

	if err := f.follow(ctx, leaderChanged); !errors.Is(err, errReplayed) {
		return err
	}
	return nil
}

// errReplayed ends a stream, so that the next one begins at the earlier cursor.
var errReplayed = errors.New("the webhook's cursors were moved back")

// hook returns the webhook as the shard has it, its stored cursor in this queue, and how often it has been replayed. w is
// nil if the webhook is off or was removed.
func (f *eventStream) hook() (w *rpc.Webhook, cursor, replays uint64) {
	shards.ViewRooms(f.shard, func(rooms *room.Shard) {
		w, cursor = rooms.Webhook(f.webhook, f.at.queue)
		replays = rooms.Replays(f.webhook)
	})
	if w.GetOff() != "" {
		w = nil
	}
	return w, cursor, replays
}

// awaitWebhook waits until the shard has the webhook, which may be a moment after control has it.
func (f *eventStream) awaitWebhook(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, call.HelloTimeout)
	defer cancel()
	for {
		if w, _, _ := f.hook(); w != nil {
			return nil
		}
		known := slices.ContainsFunc(f.s.shards.State().GetWebhooks().GetWebhooks(), func(w *rpc.Webhook) bool { return w.GetName() == f.webhook && w.GetOff() == "" })
		if !known {
			return f.notFoundError()
		}
		select {
		case <-time.After(call.RetryBackoff):
		case <-ctx.Done():
			return status.Errorf(codes.Unavailable, "shard %d does not have webhook %.80q yet: try again", f.at.shard, f.webhook)
		}
	}
}

func (f *eventStream) notFoundError() error {
	return status.Errorf(codes.NotFound, "there is no webhook %.80q, or it is off", f.webhook)
}

// follow sends events until the stream ends.
func (f *eventStream) follow(ctx context.Context, leaderChanged <-chan struct{}) error {
	more := true // whether there may be unread references
	wake := f.reader.wake
	pause := time.NewTimer(0)
	defer pause.Stop()

	for {
		// Read and send until the queue is empty, or too much is unacknowledged.
		for {
			if f.holdsErased() {
				return nil // the next stream reads the events again
			}
			if err := f.send(); err != nil {
				return err
			}
			if !more || len(f.unacked) >= maxOpenEvents {
				break
			}

			var err error
			if more, err = f.readMore(ctx); err != nil {
				return err
			}
			f.settle()
			if !more {
				// Ignore wake-ups during the pause, so that new events gather.
				wake = nil
				pause.Reset(untilNextRead(time.Now()))
			}
		}

		select {
		case <-pause.C:
			wake = f.reader.wake
		case <-f.reader.erased:
			if f.holdsEvents() {
				return nil
			}
		case cursor := <-f.acks:
			if cursor > f.lastSent {
				return status.Errorf(codes.InvalidArgument, "cursor %d was acknowledged, but the last one that was sent is %d", cursor, f.lastSent)
			}
			f.acknowledge(cursor)
		case <-wake:
			more = true
		case <-f.reader.evicted:
			return nil
		case <-f.shard.Done():
			return nil
		case <-leaderChanged:
			leaderChanged = f.shard.LeaderChanges()
			if !f.shard.IsLeader() {
				return nil
			}
		case err := <-f.broken:
			return call.StreamStatus(err)
		case <-ctx.Done():
			return status.FromContextError(ctx.Err()).Err()
		}
	}
}

// untilNextRead returns how long a stream that has read all events lets new ones gather. All streams resume at the same
// time, so they share a write to the connection.
func untilNextRead(now time.Time) time.Duration {
	return now.Truncate(readEvery).Add(readEvery).Sub(now)
}

// holdsEvents reports whether events were read and are not acknowledged yet.
func (f *eventStream) holdsEvents() bool { return len(f.pending) > 0 || len(f.unacked) > 0 }

// holdsErased reports whether text was erased since the last call, and unacknowledged events may have it.
func (f *eventStream) holdsErased() bool {
	select {
	case <-f.reader.erased:
		return f.holdsEvents()
	default:
		return false
	}
}

// firstRetained returns the oldest seq in a room's history.
func (f *eventStream) firstRetained(name string) (uint64, *protocol.Error) {
	var info room.Info
	var exists bool
	shards.ViewRooms(f.shard, func(rooms *room.Shard) { info, exists = rooms.Info(name) })
	// A room is not dropped while it has queued events. So it has just moved, or its events were just deleted.
	if !exists {
		return 0, protocol.Errorf(protocol.Unavailable, "room %s has left shard %d; try again", name, f.at.shard)
	}

	store, closer := f.shard.Reader() // not older than info
	defer closer.Close()
	view, err := info.Exact(store)
	return view.First, err
}

// readMore reads the next references. more is false if it has reached the end of the queue.
func (f *eventStream) readMore(ctx context.Context) (more bool, err error) {
	w, _, replays := f.hook()
	if w == nil {
		return false, f.notFoundError()
	}
	if replays != f.round.replays {
		return false, errReplayed
	}

	retention := outbox.Retention{FirstRetainedSeq: f.firstRetained}
	var tail outbox.Tail
	shards.ViewRooms(f.shard, func(rooms *room.Shard) {
		retention.HighestAcknowledged = rooms.HighestAcknowledged(f.webhook, f.at.queue)
		tail = rooms.EventTail(f.at.queue, f.readCursor)
	})

	var batches []*rpc.RoomEvents
	var readUpTo uint64
	var refusal *protocol.Error
	if tail.InMemory {
		batches, readUpTo, refusal = tail.Events(w, retention)
	} else {
		if err := f.s.reads.Acquire(ctx); err != nil {
			return false, err
		}
		defer f.s.reads.Release()
		store, closer := f.shard.Reader()
		batches, readUpTo, refusal = outbox.Events(store, f.at.shard, w, f.at.queue, f.readCursor, retention)
		if err := closer.Close(); err != nil {
			return false, status.Error(codes.Internal, err.Error())
		}
	}

	switch {
	case refusal != nil && refusal.Code == protocol.Corrupt:
		return false, status.Error(codes.DataLoss, refusal.Message)
	case refusal != nil:
		return false, status.Error(codes.Unavailable, refusal.Message)
	}

	// There is more if this read has made progress, and has not reached the newest reference, which is tail.Next-1.
	more = readUpTo != f.readCursor && readUpTo+1 < tail.Next
	f.readCursor = readUpTo
	f.pending = batches
	return more, nil
}

// send sends the events that were read, up to the limit of unacknowledged ones.
func (f *eventStream) send() error {
	for len(f.pending) > 0 && len(f.unacked) < maxOpenEvents {
		b := f.pending[0]
		if len(f.unacked) == 0 {
			f.s.readers.setUnacked(f.reader, true)
		}
		f.pending = f.pending[1:]
		f.unacked = append(f.unacked, b.GetCursor())
		f.lastSent = b.GetCursor()
		if err := f.stream.Send(&rpc.FollowResponse{Frame: &rpc.FollowResponse_Events{Events: b}}); err != nil {
			return err
		}
		f.s.metrics.events.Add(float64(len(b.GetEvents())))
	}
	return nil
}

func (f *eventStream) acknowledge(cursor uint64) {
	f.unacked = slices.DeleteFunc(f.unacked, func(c uint64) bool { return c <= cursor })
	f.s.readers.receive(f.at, f.round, cursor)
	f.s.readers.setUnacked(f.reader, len(f.unacked) > 0)
	f.settle()
}

// settle records that the webhook has received everything that was read, if all of it is acknowledged. That moves the
// cursor past references that the webhook does not want.
func (f *eventStream) settle() {
	if !f.holdsEvents() {
		f.s.readers.receive(f.at, f.round, f.readCursor)
	}
}
