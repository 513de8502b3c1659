package upstream

import (
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// maxReactionRooms bounds the rooms of one lane whose reactions wait to be sent. It leaves
// most of the lane to publishes.
const maxReactionRooms = maxLaneCommands / 4

// laneReactions sums up the reactions in the rooms of one shard.
type laneReactions struct {
	rooms      map[string][]*rpc.ReactionCount // counted, and not in a command yet
	cumulative uint64                          // all reactions put into commands so far; the shard uses it to ignore a repeat
	queued     int                             // commands in the lane
}

// react counts n reactions in a room. They reach core with the room's next sum. While core
// cannot be reached, the sum grows and waits.
func (s *laneSet) react(room, kind string, n uint32) *protocol.Error {
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()

	shard, ok := s.core.shard(room)
	if !ok {
		return unavailable()
	}
	return s.lane(shard, now).reactions.add(room, kind, n)
}

func (r *laneReactions) add(room, kind string, n uint32) *protocol.Error {
	counts := r.rooms[room]
	tooManyRooms := counts == nil && len(r.rooms) >= maxReactionRooms
	if tooManyRooms || len(counts) >= rpc.MaxReactionCounts {
		return &protocol.Error{Code: protocol.Overloaded, Message: "too many reactions are waiting for core; try again", RetryAfter: protocol.ReactionInterval.Milliseconds()}
	}

	if r.rooms == nil {
		r.rooms = make(map[string][]*rpc.ReactionCount)
	}
	r.rooms[room] = rpc.AddReactions(counts, kind, uint64(n))
	return nil
}

func (s *laneSet) sendReactions() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.byShard {
		if l.queueReactions() {
			s.signal()
		}
	}
}

// queueReactions queues one command for each room with new reactions, and reports whether
// there was one. It waits until core has responded to the earlier ones, so commands do not pile
// up during an outage.
func (l *lane) queueReactions() bool {
	r := &l.reactions
	if !l.open || r.queued > 0 {
		return false
	}

	for room, counts := range r.rooms {
		l.add(r.command(room, counts))
	}
	r.rooms = nil
	return r.queued > 0
}

// command returns the lane's next command with reactions.
func (r *laneReactions) command(room string, counts []*rpc.ReactionCount) *op {
	for _, c := range counts {
		r.cumulative += c.GetCount()
	}
	sum := &rpc.React{Room: room, Counts: counts, Cumulative: r.cumulative}
	return &op{kind: opReact, room: room, data: encode(&rpc.Command{Op: &rpc.Command_React{React: sum}})}
}
