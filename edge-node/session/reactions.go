package session

import (
	"slices"
	"strings"
	"time"

	"github.com/barrage-im/barrage/edge-node/hub"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/token"
	"github.com/barrage-im/barrage/protocol/wire"
)

// Limits of one user's reactions in a room, on all its connections to this edge.
const (
	reactionRate  = 20               // per second: faster than people tap
	reactionBurst = 5 * reactionRate // a stalled network delivers several seconds at once
)

// react counts a reaction. The reply does not wait for core.
func (s *Session) react(id uint64, r *wire.React) {
	if err := s.countReaction(r.GetRoom(), r.GetKind(), max(r.GetCount(), 1)); err != nil {
		s.refuse(id, err)
		return
	}
	s.reply(&wire.ServerFrame{Id: id, Body: &wire.ServerFrame_Reacted{Reacted: &wire.Reacted{}}})
}

func (s *Session) countReaction(room, kind string, n uint32) *protocol.Error {
	// Core sees no users in a sum, and the edge knows sanctions only of rooms with members.
	if _, err := s.memberIn(room); err != nil {
		return err
	}
	may, err := s.allowed(token.Publish, room)
	if err != nil {
		return err
	}
	user := s.who().User
	if err := s.srv.checkSanctions(user, room, may.rank); err != nil {
		return err
	}
	switch kinds := rpc.ReactionKinds(may.policy); {
	case len(kinds) == 0:
		return protocol.Errorf(protocol.Forbidden, "the policy of this room allows no reactions")
	case !slices.Contains(kinds, kind): // so users cannot send words of their own past the filter
		return protocol.Errorf(protocol.BadArgument, "this room does not allow that kind of reaction; use one of: %s", strings.Join(kinds, ", "))
	case n > protocol.MaxReactionCount:
		return protocol.Errorf(protocol.BadArgument, "count must be at most %d", protocol.MaxReactionCount)
	case s.srv.core.State().GetLevel() < rpc.LevelReactions:
		return protocol.Errorf(protocol.Unsupported, "reactions need level %d of the cluster; try again when its upgrade is finished", rpc.LevelReactions)
	}
	if ok, wait := s.srv.reactions.AllowN(rateKey(user, room), int(n), time.Now()); !ok {
		return &protocol.Error{Code: protocol.RateLimited, Message: "too many reactions from you in this room; slow down", RetryAfter: ceilMS(wait)}
	}
	if err := s.srv.core.React(room, kind, n); err != nil {
		return err
	}
	s.srv.met.reactions.Add(float64(n))
	return nil
}

func (s *Session) watchReactions(id uint64, w *wire.WatchReactions) {
	m, err := s.memberIn(w.GetRoom())
	if err != nil {
		s.refuse(id, err)
		return
	}
	s.reply(&wire.ServerFrame{Id: id, Body: &wire.ServerFrame_Reactions{Reactions: m.WatchReactions()}})
}

// memberIn returns the session's member in a room whose join has been answered.
func (s *Session) memberIn(room string) (*hub.Member, *protocol.Error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if i := s.roomIndex(room); i >= 0 && s.rooms[i].joined {
		return s.rooms[i].member, nil
	}
	return nil, protocol.Errorf(protocol.NotJoined, "this connection is not in the room; join it first")
}
