package webhook

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/federation/cluster"
	"github.com/barrage-im/barrage/federation/region"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A fakeCore is a cluster in memory with one shard of rooms. It serves the events of its
// queues as events.proto says.
type fakeCore struct {
	mu     sync.Mutex // guards the fields below
	state  *rpc.ControlState
	queues map[queueKey]*fakeQueue
	away   error // no call succeeds

	replays atomic.Uint64
	oneStep bool // all events of a queue are of one log entry: only its last batch moves the cursor
}

type queueKey struct {
	webhook string
	queue   uint32
}

// A fakeQueue has events with the cursors 1, 2, 3 …
type fakeQueue struct {
	events   []*rpc.RoomEvent
	cursor   uint64 // the last event that was delivered
	reader   *fakeStream
	progress time.Time     // when the reader last acknowledged, or had nothing to do
	changed  chan struct{} // closed at the next change
}

const testShard = 3

func newFakeCore(webhooks ...*rpc.Webhook) *fakeCore {
	return &fakeCore{state: &rpc.ControlState{Webhooks: &rpc.Webhooks{Webhooks: webhooks}}, queues: map[queueKey]*fakeQueue{}}
}

func (c *fakeCore) Latest() cluster.Status {
	c.mu.Lock()
	defer c.mu.Unlock()
	return cluster.Status{State: proto.CloneOf(c.state), View: &region.View{Shards: []region.Shard{{Shard: 0}, {Shard: testShard}}}, Err: c.away}
}

func (c *fakeCore) Refresh(context.Context) cluster.Status { return c.Latest() }

func (c *fakeCore) SetWebhook(_ context.Context, in *rpc.PutWebhook, _ ...grpc.CallOption) (*rpc.ControlResult, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.away != nil {
		return nil, c.away
	}
	if err := rpc.CheckWebhook(in.GetWebhook()); err != nil {
		return &rpc.ControlResult{Code: uint32(protocol.BadArgument), Message: err.Error()}, nil
	}
	c.drop(in.GetWebhook().GetName())
	c.state.Webhooks.Webhooks = append(c.state.Webhooks.Webhooks, proto.CloneOf(in.GetWebhook()))
	return &rpc.ControlResult{}, nil
}

func (c *fakeCore) DropWebhook(_ context.Context, in *rpc.RemoveWebhook, _ ...grpc.CallOption) (*rpc.ControlResult, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.drop(in.GetName()) {
		return &rpc.ControlResult{Code: uint32(protocol.NotFound), Message: "unknown webhook"}, nil
	}
	return &rpc.ControlResult{}, nil
}

func (c *fakeCore) drop(name string) (found bool) {
	all := c.state.Webhooks.GetWebhooks()
	c.state.Webhooks.Webhooks = slices.DeleteFunc(all, func(w *rpc.Webhook) bool { return w.GetName() == name })
	return len(c.state.Webhooks.Webhooks) < len(all)
}

// queue returns a queue. The caller holds mu.
func (c *fakeCore) queue(key queueKey) *fakeQueue {
	q := c.queues[key]
	if q == nil {
		q = &fakeQueue{changed: make(chan struct{})}
		c.queues[key] = q
	}
	return q
}

func (q *fakeQueue) notify() {
	close(q.changed)
	q.changed = make(chan struct{})
}

// happen adds an event to a queue of a webhook.
func (c *fakeCore) happen(webhook string, queue uint32, e *rpc.RoomEvent) {
	c.mu.Lock()
	defer c.mu.Unlock()
	q := c.queue(queueKey{webhook, queue})
	if uint64(len(q.events)) == q.cursor {
		q.progress = time.Now()
	}
	e.Id = fmt.Sprintf("%d-%d-%d", testShard, queue, len(q.events)+1)
	e.TimeMs = time.Now().UnixMilli()
	q.events = append(q.events, e)
	q.notify()
}

// left returns how many events of a webhook are not acknowledged.
func (c *fakeCore) left(webhook string) (n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for key, q := range c.queues {
		if key.webhook == webhook {
			n += len(q.events) - int(q.cursor)
		}
	}
	return n
}

// elect ends all streams, and loses the newest acknowledgements, as a new leader does.
func (c *fakeCore) elect(lostAcks uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, q := range c.queues {
		q.cursor -= min(q.cursor, lostAcks)
		if q.reader != nil {
			q.reader.end(errors.New("this node is not the leader any more"))
		}
	}
}

// Replay sends everything again. It has the events of one hour.
func (c *fakeCore) Replay(_ context.Context, req *rpc.ReplayRequest) (*rpc.ReplayResponse, error) {
	if err := c.Latest().Err; err != nil {
		return nil, err
	}
	c.replays.Add(1)
	c.elect(math.MaxUint64)
	last := min(req.GetLastMs(), defaultReplayMS)
	return &rpc.ReplayResponse{SinceMs: time.Now().UnixMilli() - int64(last), Complete: last == req.GetLastMs()}, nil
}

// A fakeStream is both ends of a call of Events.Follow.
type fakeStream struct {
	grpc.ClientStream
	ctx  context.Context //nolint:containedctx // of the call
	end  context.CancelCauseFunc
	up   chan *rpc.FollowRequest
	down chan *rpc.FollowResponse
}

func (c *fakeCore) Follow(ctx context.Context, shard uint32) (rpc.Events_FollowClient, func(), error) {
	if shard != testShard {
		return nil, nil, fmt.Errorf("shard %d has no leader", shard)
	}
	s := &fakeStream{up: make(chan *rpc.FollowRequest, 1), down: make(chan *rpc.FollowResponse)}
	s.ctx, s.end = context.WithCancelCause(ctx)
	served := make(chan struct{})
	go func() {
		defer close(served)
		s.end(c.serve(s))
	}()
	return s, func() { s.end(nil); <-served }, nil
}

func (s *fakeStream) Send(r *rpc.FollowRequest) error {
	select {
	case s.up <- r:
		return nil
	case <-s.ctx.Done():
		return io.EOF
	}
}

func (s *fakeStream) Recv() (*rpc.FollowResponse, error) {
	select {
	case r := <-s.down:
		return r, nil
	case <-s.ctx.Done():
		return nil, context.Cause(s.ctx)
	}
}

// serve is the leader's side of a call.
func (c *fakeCore) serve(s *fakeStream) error {
	var start *rpc.FollowStart
	select {
	case r := <-s.up:
		start = r.GetStart()
	case <-s.ctx.Done():
		return nil
	}
	key := queueKey{start.GetWebhook(), start.GetQueue()}
	sent, err := c.admit(s, key)
	if err != nil {
		return err
	}
	defer c.leave(s, key)
	frame := &rpc.FollowResponse{Frame: &rpc.FollowResponse_Admitted{Admitted: &rpc.FollowAdmitted{Cursor: sent, Replays: c.replays.Load()}}}
	for {
		var down chan *rpc.FollowResponse
		if frame != nil {
			down = s.down
		}
		c.mu.Lock()
		q := c.queue(key)
		changed := q.changed
		c.mu.Unlock()
		select {
		case down <- frame:
			frame = nil
		case r := <-s.up:
			c.mu.Lock()
			q.cursor, q.progress = max(q.cursor, r.GetAck().GetCursor()), time.Now()
			c.mu.Unlock()
		case <-changed:
		case <-s.ctx.Done():
			return nil
		}
		if frame == nil {
			c.mu.Lock()
			if to := min(uint64(len(q.events)), sent+3); to > sent && (sent-q.cursor < 6 || c.oneStep) { // it reads ahead
				frame = &rpc.FollowResponse{Frame: &rpc.FollowResponse_Events{Events: &rpc.RoomEvents{Cursor: to, Events: q.events[sent:to]}}}
				sent = to
				if c.oneStep && to < uint64(len(q.events)) {
					frame.GetEvents().Cursor = q.cursor
				}
			}
			c.mu.Unlock()
		}
	}
}

// admit waits until a stream may read a queue, and returns the cursor.
func (c *fakeCore) admit(s *fakeStream, key queueKey) (uint64, error) {
	for {
		c.mu.Lock()
		q := c.queue(key)
		switch {
		case q.reader == nil:
			q.reader, q.progress = s, time.Now()
			cursor := q.cursor
			c.mu.Unlock()
			return cursor, nil
		case uint64(len(q.events)) > q.cursor && time.Since(q.progress) >= 10*time.Second:
			q.reader.end(errors.New("another process reads this queue now"))
		}
		changed := q.changed
		c.mu.Unlock()
		select {
		case <-changed:
		case <-time.After(time.Second):
		case <-s.ctx.Done():
			return 0, s.ctx.Err()
		}
	}
}

func (c *fakeCore) leave(s *fakeStream, key queueKey) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if q := c.queue(key); q.reader == s {
		q.reader = nil
		q.notify()
	}
}
