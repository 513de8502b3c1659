package upstream

import (
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// reroute stores a state that has other routes than old, and moves the waiting commands to the lanes that now own their
// rooms. It holds all locks meanwhile, so no new command overtakes them, and none is routed by the old routes.
func (s *laneSet) reroute(old, state *rpc.ControlState) {
	s.delivering.Lock()
	defer s.delivering.Unlock()
	s.roster.mu.Lock()
	defer s.roster.mu.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()

	s.core.state.Store(state)
	now := time.Now()
	if splits, ok := newSplits(old, state); ok {
		for _, split := range splits {
			s.applySplit(split, now)
		}
	} else {
		s.redistribute(state, now)
	}

	// Unsent changes of members are indexed by shard, so the index must be rebuilt.
	r := &s.roster
	clear(r.dirty)
	for name, rr := range r.rooms {
		hasChanges := rr.mustResend || rr.replaceAll || rr.unsent || rr.sessions != rr.reportedSessions || len(rr.changed) > 0
		if shard, ok := rpc.ShardOf(state, name); ok && hasChanges {
			r.mark(shard, rr)
		}
	}

	notify(s.expiry)
	s.signal()
}

// newSplits returns the splits that state has in addition to old. ok is false if its routes do not
// continue those of old, which happens when a cluster is restored from older data, or a shard is recovered.
func newSplits(old, state *rpc.ControlState) (splits []*rpc.Cut, ok bool) {
	prev, next := old.GetRoutes().GetCuts(), state.GetRoutes().GetCuts()
	if len(next) < len(prev) || !slices.Equal(rpc.FirstShards(old), rpc.FirstShards(state)) {
		return nil, false
	}

	added := next[len(prev):]
	if slices.ContainsFunc(added, (*rpc.Cut).GetRecovery) {
		return nil, false
	}

	// The same cluster only appends splits. If the cluster's id has changed, the earlier ones must be compared.
	same := func(a, b *rpc.Cut) bool { return proto.Equal(a, b) }
	continues := old.GetCluster() == state.GetCluster() || slices.EqualFunc(prev, next[:len(prev)], same)
	return added, continues
}

// applySplit carries out one split, or one reassignment of room names to an existing shard. Caller holds
// the locks of reroute.
func (s *laneSet) applySplit(split *rpc.Cut, now time.Time) {
	from := s.byShard[split.GetFrom()]
	if from == nil {
		return // the shard knows nothing of this edge
	}

	from.restart(s.lease(), now) // the split has ended its generation
	createsShard := split.GetSplit()
	if createsShard {
		// The new shard has inherited this edge's members, so it needs a lane even if nothing is to be sent.
		child := from.child(split.GetTo(), now)
		s.byShard[child.shard] = child
		child.restart(s.lease(), now)
		from.transferRooms(child, split.Moves, inheritsReactionCount)
		return
	}

	// A reassignment moves only names for which the old shard stored nothing. If this edge has members in such a room,
	// core does not know them, perhaps because the lease had expired. So they are sent again.
	from.transferRooms(s.lane(split.GetTo(), now), split.Moves, ownReactionCount)
	for name, rr := range s.roster.rooms {
		if shard, _ := s.core.shard(name); shard != split.GetFrom() && split.Moves(name) {
			rr.markAllForResend()
		}
	}
}

// redistribute follows routes that have nothing to do with the earlier ones. Caller holds the locks of reroute.
func (s *laneSet) redistribute(state *rpc.ControlState, now time.Time) {
	shards := rpc.RoomShards(state)
	for _, from := range slices.Collect(maps.Values(s.byShard)) {
		from.restart(s.lease(), now)
		for _, shard := range shards {
			if shard != from.shard {
				movesToShard := func(room string) bool {
					owner, _ := rpc.ShardOf(state, room)
					return owner == shard
				}
				from.transferRooms(s.lane(shard, now), movesToShard, ownReactionCount)
			}
		}

		if !slices.Contains(shards, from.shard) {
			delete(s.byShard, from.shard)
		}
	}

	for _, rr := range s.roster.rooms {
		rr.replaceAll = true
	}
}

// child returns the lane to a shard that was split off l's. That shard has a copy of what l's knew about this edge.
func (l *lane) child(shard uint32, now time.Time) *lane {
	child := newLane(shard, now)
	child.generation = l.generation
	child.time = l.time
	child.reactions.cumulative = l.reactions.cumulative
	child.lease = l.lease
	return child
}

// Values for the argument inherited of transferRooms.
const (
	inheritsReactionCount = true  // the target shard was split off, and continues the source's count of reactions
	ownReactionCount      = false // the target shard keeps its own count, so waiting reactions are numbered again
)

// transferRooms passes the commands and the state of the rooms that move to another lane, in order. l must just have restarted.
func (l *lane) transferRooms(to *lane, moves func(room string) bool, inherited bool) {
	// Empty the queue and its counters. The loop then adds each command again, to one of the two lanes.
	queue := l.queue
	l.queue = nil
	l.presenceBytes = 0
	l.reactions.queued = 0

	for _, o := range queue {
		l.shares.Remove(o.share())
		switch {
		case o.kind == opPresence:
			splitPresence(o, l, to, moves)
		case o.kind == opLease || !moves(roomOfKey(o.room)):
			l.add(o)
		case o.kind == opReact && !inherited:
			to.add(to.reactions.command(o.room, decode(o.data).GetReact().GetCounts()))
		default:
			to.add(o)
		}
	}

	moveKeys(l.reactions.rooms, &to.reactions.rooms, moves)
	moveKeys(l.blocked, &to.blocked, moves)
	moveKeys(l.reconfigured, &to.reconfigured, moves)

	for _, resp := range l.givenUp {
		if moves(resp.room) {
			to.givenUp = append(to.givenUp, resp)
			to.dropping = true
		}
	}
	l.givenUp = slices.DeleteFunc(l.givenUp, func(resp response) bool { return moves(resp.room) })

	l.dropping = len(l.givenUp) > 0
	if !to.dropping {
		to.release()
	}
}

// splitPresence divides a presence command. No part may be dropped, because the roster no longer knows who has left.
func splitPresence(o *op, from, to *lane, moves func(room string) bool) {
	parts := map[*lane][]*rpc.RoomPresence{}
	for _, p := range decode(o.data).GetPresence().GetRooms() {
		l := from
		if moves(p.GetRoom()) {
			l = to
		}
		parts[l] = append(parts[l], p)
	}

	for l, rooms := range parts {
		l.add(&op{kind: opPresence, data: encodePresence(rooms)})
	}
}

func moveKeys[V any](from map[string]V, to *map[string]V, moves func(room string) bool) {
	for key, v := range from {
		if !moves(roomOfKey(key)) {
			continue
		}
		if *to == nil {
			*to = map[string]V{}
		}
		(*to)[key] = v
		delete(from, key)
	}
}

// roomOfKey returns the room of a key of lane.blocked.
func roomOfKey(key string) string {
	separator := rpc.UserInRoom("", "")
	room, _, _ := strings.Cut(key, separator)
	return room
}
