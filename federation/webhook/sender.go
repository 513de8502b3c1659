package webhook

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	// firstWait and longestWait limit the time between two attempts to deliver the same
	// events.
	firstWait   = time.Second
	longestWait = 5 * time.Minute
	// firstBackoff is the initial time between two attempts to read events from core.
	firstBackoff = firstWait / 4
	// maxBackoff limits the time between two attempts to read events from core.
	maxBackoff = 5 * time.Second
	// readAhead is how many batches a sender buffers. Core sends fewer without an acknowledgement, so reading never blocks.
	readAhead = 16
	// freshFor is how long after it was read a batch may be sent. An older one is read again,
	// because its messages may have been retracted or erased since.
	freshFor = time.Minute
)

// retryDelay returns how long to wait after some failures in a row. chance is a random number in [0, 1), which adds
// jitter so that many queues do not retry at the same moment.
func retryDelay(failures int, chance float64) time.Duration {
	d := longestWait
	if doublings := failures - 1; doublings < 9 { // nine doublings exceed longestWait, and many more would overflow
		d = min(firstWait<<doublings, longestWait)
	}
	return spread(d, chance)
}

// spread returns a time between d/2 and d.
func spread(d time.Duration, chance float64) time.Duration {
	return d/2 + time.Duration(chance*float64(d)/2)
}

// A sender reads one queue of a shard for one webhook, and delivers its events in order.
// Federation processes do not coordinate who does that: each has a sender for every queue, and
// core admits one of them.
type sender struct {
	// Set by target.follow, never changed.
	target *target
	shard  uint32
	queue  uint32

	// Owned by run.
	failures  int       // in a row
	notBefore time.Time // of the next attempt
	delivered recentIDs
	budget    budget
	suspect   suspect
	replays   uint64 // the webhook's number of replays when the delivered events were read

	waitingEvents atomic.Int64 // events that were read and not delivered
	oldestEventMS atomic.Int64 // time of the first of them, in Unix milliseconds
}

// recentIDs has the ids of delivered events that core may send again. Core continues after a
// cursor, and all events of a room in one log entry share a cursor. So several batches may have
// the same cursor, and core repeats all of them if the stream ends between them.
type recentIDs struct {
	cursor   uint64
	current  map[string]bool // ids from the batches with this cursor
	previous map[string]bool // ids from the batches with the previous cursor
}

func (r *recentIDs) has(id string) bool { return r.current[id] || r.previous[id] }

func (r *recentIDs) add(cursor uint64, events []Event) {
	if cursor != r.cursor || r.current == nil {
		r.cursor = cursor
		r.previous = r.current
		r.current = make(map[string]bool, len(events))
	}
	for _, e := range events {
		r.current[e.ID] = true
	}
}

// run reads and delivers until ctx ends.
func (s *sender) run(ctx context.Context) {
	for backoff := firstBackoff; ctx.Err() == nil; backoff = min(2*backoff, maxBackoff) {
		admitted, err := s.follow(ctx)
		if admitted {
			backoff = firstBackoff
		}
		s.target.service.log.Debug("stopped reading events", "webhook", s.target.name, "shard", s.shard, "queue", s.queue, "error", err)
		if !errors.Is(err, errStale) {
			sleep(ctx, spread(backoff, s.target.service.chance()))
		}
	}
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

// errProtocol is returned if core does not respond as events.proto says.
var errProtocol = errors.New("core did not begin the stream of events with its cursor")

// errStale ends a stream whose next batch is older than freshFor.
var errStale = errors.New("the events have waited too long, and are read again")

// readEvents are the events of one frame of a stream.
type readEvents struct {
	*rpc.RoomEvents
	at time.Time // when the frame was received
}

// follow delivers the events of one stream, and returns why the stream has ended.
// admitted reports whether core had chosen this process as the reader of the queue.
func (s *sender) follow(lifetime context.Context) (admitted bool, err error) {
	ctx, cancel := context.WithCancelCause(lifetime)
	stream, closeStream, err := s.target.service.streams.Follow(ctx, s.shard)
	if err != nil {
		cancel(nil)
		return false, err
	}
	defer closeStream()

	// Deferred calls run in reverse order, so the reader is cancelled before it is awaited.
	var reading sync.WaitGroup
	defer reading.Wait()
	defer cancel(nil)

	start := &rpc.FollowStart{Webhook: s.target.name, Shard: s.shard, Queue: s.queue}
	if err := stream.Send(&rpc.FollowRequest{Frame: &rpc.FollowRequest_Start{Start: start}}); err != nil {
		_, err = stream.Recv() // has the reason
		return false, err
	}
	first, err := stream.Recv() // waits while another process reads this queue
	if err != nil {
		return false, err
	}
	if first.GetAdmitted() == nil {
		return false, errProtocol
	}

	if replays := first.GetAdmitted().GetReplays(); replays != s.replays {
		s.replays = replays
		s.delivered = recentIDs{} // after a replay, delivered events must be sent again
	}

	// The stream is read all the time, even while a receiver fails. Otherwise the end of the
	// stream would go unnoticed, and events that another process has delivered by now would be
	// sent again.
	batches := make(chan readEvents, readAhead)
	reading.Go(func() {
		for {
			frame, err := stream.Recv()
			if err != nil {
				cancel(err)
				return
			}
			select {
			case batches <- readEvents{frame.GetEvents(), time.Now()}:
			case <-ctx.Done():
				return
			}
		}
	})

	for {
		select {
		case <-ctx.Done():
			return true, context.Cause(ctx)
		case b := <-batches:
			if err := s.deliver(lifetime, ctx, b); err != nil {
				return true, err
			}
			if err := stream.Send(&rpc.FollowRequest{Frame: &rpc.FollowRequest_Ack{Ack: &rpc.FollowAck{Cursor: b.GetCursor()}}}); err != nil {
				return true, err
			}
		}
	}
}
