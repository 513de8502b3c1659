package feed

import (
	"cmp"
	"context"
	"maps"
	"sync"
	"time"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/core/directory"
	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops/shrink"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/survival"
)

// A mirror follows the rooms of one shard on another node, while this node's edges subscribe to them. It has one stream
// to the nearest replica, with one subscription for each room.
type mirror struct {
	// Set by mirrorOf, never changed.
	once  sync.Once
	s     *Server
	shard uint32
	wake  chan struct{} // capacity 1: pendingRooms is not empty

	tails tailCache

	mu           sync.Mutex // guards the fields below, and the rooms. It is never held together with another lock
	rooms        map[string]*mirrored
	peak         shrink.Peak         // of rooms
	pendingRooms map[string]struct{} // rooms for which a Subscribe or an Unsubscribe must be sent
	running      bool                // whether run has been started and will look at rooms again
	survive      string              // the kind of outage that the shard survives, as the other node has last reported it
}

func (s *Server) mirrorOf(shard uint32) *mirror {
	m := s.mirrors.Of(shard)
	m.once.Do(func() {
		m.s = s
		m.shard = shard
		m.wake = make(chan struct{}, 1)
		m.rooms = map[string]*mirrored{}
	})
	return m
}

// acquire mirrors a room until release has been called as often.
func (m *mirror) acquire(name string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.rooms[name] == nil {
		m.rooms[name] = &mirrored{}
		m.requestLocked(name)
		m.s.metrics.mirrored.Inc()
	}
	m.rooms[name].cursors++

	if !m.running {
		m.running = true
		m.s.wg.Go(func() { m.run(m.s.ctx) })
	}
}

func (m *mirror) release(name string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.rooms[name].cursors--
	if m.rooms[name].cursors == 0 {
		shrink.Delete(&m.rooms, &m.peak, name)
		m.requestLocked(name)
		m.s.metrics.mirrored.Dec()
	}
}

// requestLocked queues a request for a room: a Subscribe if the room is still mirrored by then, or else an Unsubscribe.
func (m *mirror) requestLocked(name string) {
	if m.pendingRooms != nil { // nil without a stream; a new one requests all rooms
		m.pendingRooms[name] = struct{}{}
	}
	signal(m.wake)
}

// run keeps a stream to the best replica, until no room is mirrored.
func (m *mirror) run(ctx context.Context) {
	for ctx.Err() == nil {
		changed := m.s.cfg.Directory.Changes()
		if from, ok := m.s.cfg.Directory.Nearest(m.shard, ""); ok {
			m.stream(ctx, from)
		}

		m.mu.Lock()
		idle := len(m.rooms) == 0
		m.pendingRooms = nil
		m.running = !idle
		m.mu.Unlock()
		if idle {
			return
		}

		select {
		case <-changed:
		case <-time.After(call.RetryBackoff):
		case <-ctx.Done():
		}
	}
}

// stream mirrors the rooms from one node, until that fails, another node is better, or no room is left.
func (m *mirror) stream(ctx context.Context, from directory.Remote) {
	conn, err := m.s.cfg.Conn(from.Address)
	if err != nil {
		return
	}

	var receiving sync.WaitGroup
	defer receiving.Wait()
	ctx, cancel := from.Bind(ctx)
	defer cancel()

	stream, err := rpc.NewPeerClient(conn).Feed(ctx)
	if err != nil {
		return
	}
	hello := &rpc.FeedHello{Packs: true, ModerationChanges: true}
	if err := stream.Send(&rpc.FeedRequest{Frame: &rpc.FeedRequest_Hello{Hello: hello}}); err != nil {
		return
	}

	receiving.Go(func() {
		defer cancel()
		for m.receive(stream) {
		}
	})

	for {
		changed := m.s.cfg.Directory.Changes()
		if best, _ := m.s.cfg.Directory.Nearest(m.shard, from.ID); best.ID != from.ID {
			return
		}

		requests, needed := m.requests()
		if !needed {
			return
		}
		for _, r := range requests {
			if stream.Send(r) != nil {
				return
			}
		}

		select {
		case <-m.wake:
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// requests returns the Subscribe and Unsubscribe frames that are due. needed is false if no room is mirrored.
func (m *mirror) requests() (requests []*rpc.FeedRequest, needed bool) {
	state := m.s.shards.State()
	m.mu.Lock()
	defer m.mu.Unlock()

	// pendingRooms is nil on a new stream, which must subscribe to all rooms.
	names := maps.Keys(m.pendingRooms)
	if m.pendingRooms == nil {
		names = maps.Keys(m.rooms)
	}
	for name := range names {
		r := m.rooms[name]
		if r == nil {
			requests = append(requests, &rpc.FeedRequest{Frame: &rpc.FeedRequest_Unsubscribe{Unsubscribe: &rpc.Unsubscribe{Room: name}}})
			continue
		}
		request := &rpc.Subscribe{Room: name, Epoch: r.Epoch, After: r.Head, Sanctions: r.Moderation.Digest()}
		_, request.Cut, _ = rpc.RouteOf(state, name)
		requests = append(requests, &rpc.FeedRequest{Frame: &rpc.FeedRequest_Subscribe{Subscribe: request}})
	}

	m.pendingRooms = map[string]struct{}{}
	return requests, len(m.rooms) > 0
}

// receive handles the next message of a stream. It returns false if the stream must end.
func (m *mirror) receive(stream rpc.Peer_FeedClient) bool {
	res, err := stream.Recv()
	if err != nil {
		return false
	}

	frames := res.GetPack()
	if len(frames) == 0 {
		frames = append(frames, res)
	}
	for _, frame := range frames {
		if b := frame.GetBlock(); b != nil && protocol.CRC(b.GetRecords()) != b.GetCrc() {
			return false
		}
		m.applyFrame(frame)
	}
	return true
}

// applyFrame updates the frame's room first and its tail afterwards, in the same order as a replica does.
func (m *mirror) applyFrame(frame *rpc.FeedResponse) {
	// A frame is of only one kind, so at most one of these names is set.
	name := cmp.Or(frame.GetBlock().GetRoom(), frame.GetUpdate().GetRoom(), frame.GetSubscribed().GetRoom(), frame.GetGap().GetRoom(), frame.GetGone().GetRoom())
	var effects room.Effects
	restart := false

	m.mu.Lock()
	m.survive = cmp.Or(survival.Decode(frame.GetSubscribed()), survival.Decode(frame.GetUpdate()), m.survive)
	if r := m.rooms[name]; r != nil {
		var consistent bool
		restart, consistent = r.applyFrame(frame, &effects)
		if !consistent {
			m.requestLocked(name)
		}
	}
	m.mu.Unlock()

	m.tails.applied(&effects)
	if restart {
		m.tails.restoredRoom(name)
	}
}

func (m *mirror) lookup(name string) roomView {
	m.mu.Lock()
	defer m.mu.Unlock()
	if r := m.rooms[name]; r != nil {
		return r.roomView
	}
	return roomView{}
}

// trimmed notes where a room's history begins. The stream does not say when that changes.
func (m *mirror) trimmed(name string, epoch, first uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if r := m.rooms[name]; r != nil && r.Epoch == epoch {
		r.First = max(r.First, min(first, r.Head+1))
	}
}

func (m *mirror) survives() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.survive
}
