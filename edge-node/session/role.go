package session

import (
	"slices"

	"github.com/barrage-im/barrage/edge-node/auth"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/token"
)

// A roomRole is the role and the rank of a user in a room.
type roomRole struct {
	role string // one of protocol.Roles
	rank rpc.Rank
}

func (s roomRole) moderates() bool { return s.rank >= rpc.Rank_MODERATOR }

// roleIn returns the highest role that the user's claims or the room's policy give it in
// a room. A member that either of them mutes may not publish; muting has no effect on
// moderators and owners.
func roleIn(claims *auth.Claims, policy *rpc.Policy, room string) roomRole {
	role, named := claims.Role(room), named(policy, claims.User)
	switch {
	case role == protocol.RoleOwner || named == protocol.RoleOwner:
		return roomRole{protocol.RoleOwner, rpc.Rank_OWNER}
	case role == protocol.RoleModerator || named == protocol.RoleModerator:
		return roomRole{protocol.RoleModerator, rpc.Rank_MODERATOR}
	case role == protocol.RoleMuted || policy.GetRole() == protocol.RoleMuted:
		return roomRole{protocol.RoleMuted, rpc.Rank_MEMBER}
	}
	return roomRole{protocol.RoleMember, rpc.Rank_MEMBER}
}

// named returns the role that a policy gives to a user by name, or "".
func named(policy *rpc.Policy, user string) string {
	switch {
	case slices.Contains(policy.GetOwners(), user):
		return protocol.RoleOwner
	case slices.Contains(policy.GetModerators(), user):
		return protocol.RoleModerator
	}
	return ""
}

// A permission is the result of a successful check: the user's role in the room and the
// room's policy.
type permission struct {
	roomRole
	policy *rpc.Policy
}

// authorise checks a room's name, and whether the user may use verb in the room.
func (s *Session) authorise(verb, room string) (permission, *protocol.Error) {
	if _, err := protocol.CanonicalRoom(room); err != nil {
		return permission{}, asError(err)
	}
	return s.allowed(verb, room)
}

// allowed checks whether the client may use verb in a room whose name is valid.
func (s *Session) allowed(verb, room string) (permission, *protocol.Error) {
	if protocol.IsFeed(room) {
		return s.allowedInModerationFeed(verb, room, s.moderatedRoom(room))
	}
	return s.srv.allowed(s.who(), verb, room)
}

// allowed checks whether a user may use verb in a room that is not a moderation feed. The
// user's claims, its role or the room's policy can allow it. Muted users may not publish.
func (s *Server) allowed(claims *auth.Claims, verb, room string) (permission, *protocol.Error) {
	policy := s.policy(room)
	p := permission{roleIn(claims, policy, room), policy}
	switch {
	case p.role == protocol.RoleMuted && (verb == token.Publish || verb == token.Speak):
		return p, protocol.Errorf(protocol.Muted, "you may read this room, but not publish in it")
	case claims.May(verb, room), slices.Contains(policy.GetVerbs(), verb), slices.Contains(token.Implied(named(policy, claims.User)), verb):
		return p, nil
	}
	return p, protocol.Errorf(protocol.Forbidden, "the token does not allow %s in this room", verb)
}

// allowedInModerationFeed is the variant of allowed for a moderation feed: only the moderators of its
// room may read it, and no client may publish to it.
func (s *Session) allowedInModerationFeed(verb, moderationFeed, room string) (permission, *protocol.Error) {
	if room == "" {
		return permission{}, protocol.Errorf(protocol.Forbidden, "join the room first; its moderation feed is for its moderators")
	}
	return s.srv.allowedInModerationFeed(s.who(), verb, moderationFeed, room)
}

func (s *Server) allowedInModerationFeed(claims *auth.Claims, verb, moderationFeed, room string) (permission, *protocol.Error) {
	p := permission{roleIn(claims, s.policy(room), room), s.policy(moderationFeed)}
	switch {
	case !p.moderates():
		return p, protocol.Errorf(protocol.Forbidden, "this is the moderation feed of a room; it is for the room's moderators")
	case verb == token.Publish || verb == token.Speak:
		return p, protocol.Errorf(protocol.Forbidden, "clients cannot publish to a moderation feed; publish to the room instead")
	case verb == token.Moderate || verb == token.Manage:
		return p, protocol.Errorf(protocol.Forbidden, "a moderation feed cannot be moderated; moderate the room instead")
	}
	return p, nil
}

// moderatedRoom returns the room that a moderation feed belongs to. A short name contains the
// room's name. For a long one, the rooms of this connection are searched. "" means
// unknown.
func (s *Session) moderatedRoom(moderationFeed string) string {
	if room, ok := protocol.FeedOf(moderationFeed); ok {
		return room
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range s.rooms {
		if seat := &s.rooms[i]; seat.joined && protocol.FeedRoom(seat.room) == moderationFeed {
			return seat.room
		}
	}
	return ""
}
