package feed

import (
	"maps"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/core/room/review"
	"github.com/barrage-im/barrage/core/room/settings"
	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// A source is where a cursor reads a room: this node's replica, or a mirror of another node's. With neither, the cursor
// waits for Reroute.
type source struct {
	shard  *replica.Shard
	mirror *mirror
	tails  *tailCache
}

// routes is a snapshot of everything that decides the source of a room. It is replaced, never changed.
type routes struct {
	state *rpc.ControlState
	// The maps are keyed by shard.
	local   map[uint32]*replica.Shard // the replicas that edges read
	serving map[uint32]*replica.Shard // the replicas that the mirrors of other nodes read
}

// Reroute has every cursor check whether its room is still read from the right source. Call it after each change of the
// directory, from one goroutine.
func (s *Server) Reroute() {
	current := &routes{state: s.shards.State(), local: map[uint32]*replica.Shard{}, serving: map[uint32]*replica.Shard{}}
	for _, id := range rpc.RoomShards(current.state) {
		current.local[id] = s.cfg.Directory.Local(id)
		current.serving[id] = s.shards.Serving(id)
	}

	old := s.routes.Load()
	sameReplicas := maps.Equal(current.local, old.local) && maps.Equal(current.serving, old.serving)
	if sameReplicas && rpc.NewestReshard(current.state) == rpc.NewestReshard(old.state) {
		return
	}
	s.routes.Store(current)

	s.mu.Lock()
	feeds := slices.Collect(maps.Keys(s.feeds))
	s.mu.Unlock()
	for _, f := range feeds {
		for _, c := range f.all() {
			f.mark(c)
		}
	}
}

// sourceOf returns where a feed should read a room. minSplit is a split that the subscriber already knows of.
func (f *feed) sourceOf(r *routes, name string, minSplit uint64) source {
	switch id, ok := rpc.ShardOf(r.state, name); {
	case !ok || rpc.NewestReshard(r.state) < minSplit:
		// This node's routes are missing or older than the subscriber's, so the cursor waits.
	case f.forMirror: // without a replica here, the other node soon asks elsewhere
		if r.serving[id] != nil {
			return source{shard: r.serving[id], tails: f.s.tails.Of(id)}
		}
	case r.local[id] != nil:
		return source{shard: r.local[id], tails: f.s.tails.Of(id)}
	default:
		m := f.s.mirrorOf(id)
		return source{mirror: m, tails: &m.tails}
	}
	return source{tails: &f.s.waiting}
}

// switchSource checks whether a cursor's room now has another source. If so, it replaces the cursor with a new one at the
// same position. The edge sees only a second Subscribed frame.
func (w *feedWriter) switchSource(c *cursor) (moved bool, err error) {
	r := w.s.routes.Load()
	if r == c.routes {
		return false, nil
	}
	if w.feed.sourceOf(r, c.room, c.request.GetCut()) == c.source {
		c.routes = r
		return false, nil
	}

	request := proto.CloneOf(&c.request)
	if c.responded {
		if !c.moderation.more {
			// Send the pending update first, because Subscribed does not say who has joined and left.
			c.updated = time.Time{} // so that sendUpdate does not delay it
			_, err = w.sendUpdate(c)
		}
		request = &rpc.Subscribe{Epoch: c.epoch, After: c.next - 1, Sanctions: c.moderation.sent.Digest(), Cut: request.GetCut()}
	}

	next := w.feed.newCursor(c.room, request, r)
	next.fromStart = c.fromStart && !c.responded
	w.feed.put(next, c)
	return true, err
}

// A roomView is a room as its source has it now.
type roomView struct {
	room.Info
	known    bool // if false, the rest says nothing, and the cursor will be marked when that changes
	exists   bool
	index    uint64 // every room with an epoch up to this has been created
	settings *rpc.RoomSettings
	review   *wire.ReviewState
}

// The values of lookup's parameter readStore.
const (
	memoryOnly   = false
	includeStore = true
)

// lookup reads a room. If readStore is true, it also reads the settings and the review state, which a replica does not
// keep in memory. split is the newest split in the caller's routes.
func (s source) lookup(name string, split uint64, readStore bool) (v roomView, err error) {
	switch {
	case s.mirror != nil:
		return s.mirror.lookup(name), nil
	case s.shard == nil:
		return v, nil
	}

	v.index = s.shard.AppliedIndex()
	s.shard.View(func(m machine.Machine, r machine.Reader) {
		rooms := m.(*room.Shard)
		v.Info, v.exists = rooms.Info(name)
		v.known = v.exists || !rooms.SplitSince(split) // otherwise the room may be in another shard
		if readStore && (v.HasSettings || v.HasReviewQueue) {
			if v.settings, err = settings.Read(r, name); err == nil && v.HasReviewQueue {
				v.review, err = review.ReadState(r, name)
			}
		}
	})

	switch {
	case shards.Closed(s.shard):
		return roomView{}, nil
	case err != nil:
		return v, status.Errorf(codes.DataLoss, "read the settings of room %s: %v", name, err)
	}
	return v, nil
}

// survives returns the loss that a cursor's room survives.
func (s *Server) survives(c *cursor) string {
	if c.mirror != nil {
		return c.mirror.survives()
	}
	return s.shards.Survives(c.shard)
}
