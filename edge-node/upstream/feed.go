package upstream

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"google.golang.org/grpc"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops/shrink"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A Feed receives the committed messages of one room from core. One goroutine calls all
// methods except Subscription and Refused, in the order in which core sent the events. They must not
// block for long.
type Feed interface {
	// Subscription returns the request for the room: where to start, or to continue.
	Subscription() *rpc.Subscribe
	Subscribed(*rpc.Subscribed)
	Block(*rpc.Block)
	Gap(*rpc.FeedGap)
	Update(*rpc.RoomUpdate)
	Gone(*rpc.RoomGone)
	// Refused says that core cannot create the room at the moment.
	Refused(*protocol.Error)
}

// feeds are the subscriptions. They continue on the next link.
type feeds struct {
	mu     sync.Mutex // guards the fields below
	subs   map[string]Feed
	peak   shrink.Peak // of subs
	unsent []string    // rooms whose subscription core has to be sent, in order
	open   bool        // there is a link; without one, unsent stays empty
	wake   chan struct{}
}

func (f *feeds) init() {
	f.subs = make(map[string]Feed)
	f.wake = make(chan struct{}, 1)
}

// Subscribe starts to feed a room. The feed continues on every new link until
// Unsubscribe.
func (c *Client) Subscribe(room string, feed Feed) {
	f := &c.feeds
	f.mu.Lock()
	f.subs[room] = feed
	f.queue(room)
	f.mu.Unlock()
	notify(f.wake)
}

// Resubscribe requests the room's messages again from the feed's position, because
// something that arrived could not be used.
func (c *Client) Resubscribe(room string) {
	f := &c.feeds
	f.mu.Lock()
	if _, ok := f.subs[room]; ok {
		f.queue(room)
	}
	f.mu.Unlock()
	notify(f.wake)
}

// Unsubscribe ends the feed of a room. One of its methods may still be running when
// Unsubscribe returns.
func (c *Client) Unsubscribe(room string) {
	f := &c.feeds
	f.mu.Lock()
	shrink.Delete(&f.subs, &f.peak, room)
	f.queue(room)
	f.mu.Unlock()
	notify(f.wake)
}

// queue notes that core has to be sent a room's subscription, or its end. Caller holds mu.
func (f *feeds) queue(room string) {
	if f.open {
		f.unsent = append(f.unsent, room)
	}
}

// of returns the feed of a room, or nil.
func (f *feeds) of(room string) Feed {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.subs[room]
}

// stop is called when the last link has ended.
func (f *feeds) stop() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.unsent = nil
	f.open = false
}

// restart subscribes to every room again, because a new link has no subscriptions.
func (f *feeds) restart() {
	f.mu.Lock()
	f.unsent = slices.AppendSeq(f.unsent[:0], maps.Keys(f.subs))
	f.open = true
	f.mu.Unlock()
	notify(f.wake)
}

// send sends the subscriptions on a feed stream.
func (f *feeds) send(ctx context.Context, stream grpc.BidiStreamingClient[rpc.FeedRequest, rpc.FeedResponse], state *atomic.Pointer[rpc.ControlState]) error {
	var unsent []string
	for {
		// Swap the two buffers, so that the lock is not held while sending.
		f.mu.Lock()
		unsent, f.unsent = f.unsent, shrink.Buffer(unsent)
		f.mu.Unlock()

		for _, room := range unsent {
			if err := stream.Send(f.request(room, state.Load())); err != nil {
				return fmt.Errorf("send subscription to core: %w", err)
			}
		}
		if len(unsent) > 0 {
			continue
		}

		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-f.wake:
		}
	}
}

// request returns a room's subscription, or its end if the room has no feed any more.
func (f *feeds) request(room string, state *rpc.ControlState) *rpc.FeedRequest {
	feed := f.of(room)
	if feed == nil {
		return &rpc.FeedRequest{Frame: &rpc.FeedRequest_Unsubscribe{Unsubscribe: &rpc.Unsubscribe{Room: room}}}
	}

	sub := feed.Subscription()
	// Name the last split that moved the room. A core node that does not know it yet waits until it does.
	_, sub.Cut, _ = rpc.RouteOf(state, room)
	return &rpc.FeedRequest{Frame: &rpc.FeedRequest_Subscribe{Subscribe: sub}}
}

// receive passes the events of a feed stream to the feeds.
func (f *feeds) receive(stream grpc.BidiStreamingClient[rpc.FeedRequest, rpc.FeedResponse]) error {
	var frames []*rpc.FeedResponse
	for {
		// A message is either a single frame or a pack of frames.
		if len(frames) == 0 {
			m, err := stream.Recv()
			if err != nil {
				return fmt.Errorf("receive feed from core: %w", err)
			}
			frames = m.GetPack()
			if len(frames) == 0 {
				frames = append(frames, m)
			}
		}

		m := frames[0]
		frames = frames[1:]
		switch r := m.GetFrame().(type) {
		case *rpc.FeedResponse_Subscribed:
			if feed := f.of(r.Subscribed.GetRoom()); feed != nil {
				feed.Subscribed(r.Subscribed)
			}
		case *rpc.FeedResponse_Block:
			if feed := f.of(r.Block.GetRoom()); feed != nil {
				feed.Block(r.Block)
			}
		case *rpc.FeedResponse_Gap:
			if feed := f.of(r.Gap.GetRoom()); feed != nil {
				feed.Gap(r.Gap)
			}
		case *rpc.FeedResponse_Update:
			if feed := f.of(r.Update.GetRoom()); feed != nil {
				feed.Update(r.Update)
			}
		case *rpc.FeedResponse_Gone:
			if feed := f.of(r.Gone.GetRoom()); feed != nil {
				feed.Gone(r.Gone)
			}
		}
	}
}
