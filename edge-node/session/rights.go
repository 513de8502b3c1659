package session

import (
	"slices"

	"github.com/barrage-im/barrage/edge-node/hub"
	"github.com/barrage-im/barrage/edge-node/rooms"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/token"
	"github.com/barrage-im/barrage/protocol/wire"
)

// Reasons that a client is given when it loses a right in a room without a moderator's
// action.
const (
	noEntry = "neither your token nor the room's policy allows you to join this room; ask for a token that does"
	noRole  = "neither your token nor the room's policy allows you to publish in this room"
)

// watchPolicies runs in its own goroutine. It passes new policies, and new sanctions of
// patterns, to the hub.
func (s *Server) watchPolicies() {
	changed := s.Core.Watch()
	var cluster string
	var version uint64
	for {
		state := s.Core.State()
		if state != nil && (state.GetCluster() != cluster || state.GetPolicies().GetVersion() != version || cluster == "") {
			cluster, version = state.GetCluster(), state.GetPolicies().GetVersion()
			s.Hub.SetPolicies(state.GetPolicies())
		}
		if state != nil {
			s.Hub.SetSanctions(state.GetSanctions())
		}
		select {
		case <-s.ctx.Done():
			return
		case <-changed:
		}
	}
}

// RefreshRole implements hub.Owner.
func (s *Session) RefreshRole(m *hub.Member) {
	defer s.guard()
	s.refreshRoles(func(seat *joinedRoom) bool { return seat.member == m })
}

// refreshRoles checks again what the client may do in some of its rooms, after its token
// or a policy has changed. The client is removed from rooms that it may no longer join.
func (s *Session) refreshRoles(which func(*joinedRoom) bool) {
	s.rights.Lock()
	defer s.rights.Unlock()
	s.mu.Lock()
	seats := slices.Clone(s.rooms)
	s.mu.Unlock()
	for i := range seats {
		if which(&seats[i]) {
			s.updateRights(&seats[i])
		}
	}
}

// updateRights checks one room. seat is a copy of its entry in rooms.
func (s *Session) updateRights(seat *joinedRoom) {
	may, err := s.srv.Rooms.Allowed(s, token.Join, seat.room)
	if seat.moderatedRoom != "" {
		may, err = s.srv.Rooms.AllowedInFeed(s.Claims(), token.Join, seat.room, seat.moderatedRoom)
	}
	seat.member.SetRank(may.Rank)
	if err != nil {
		s.Sanctioned(seat.member, &wire.Sanction{Room: seat.room, Action: protocol.Ban, Reason: noEntry, Code: uint32(err.Code)})
		return
	}
	var moderation *rpc.Moderation
	if r := s.srv.Hub.Room(seat.room); r != nil {
		moderation = r.Moderation()
	}
	user := s.Claims().User
	if ban := hub.Sanction(moderation, protocol.Ban, user, may.Rank); ban != nil { // bans apply only to lower ranks, and the rank may have changed
		s.Sanctioned(seat.member, hub.WireSanction(seat.room, ban))
		return
	}
	was, is := seat.current, may.Role
	if was == is || !s.setRole(seat.member, is) {
		return
	}
	mute := func(as rooms.Role) *wire.Sanction {
		if as.Name == protocol.RoleMuted {
			return &wire.Sanction{Room: seat.room, Action: protocol.Mute, Reason: noRole, Code: uint32(protocol.Forbidden)}
		}
		if mute := hub.Sanction(moderation, protocol.Mute, user, as.Rank); mute != nil {
			return hub.WireSanction(seat.room, mute)
		}
		return nil
	}
	before, after := mute(was), mute(is)
	switch {
	case before == nil && after != nil:
		s.Sanctioned(seat.member, after)
	case before != nil && after == nil:
		s.Sanctioned(seat.member, &wire.Sanction{Room: seat.room, Action: protocol.Unmute})
	}
	if after != nil {
		is.Name = protocol.RoleMuted
	}
	s.sendRole(seat.member, is.Name)
}

// setRole stores the client's role in a room. It returns false if the client has left the
// room or the role is unchanged.
func (s *Session) setRole(m *hub.Member, as rooms.Role) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := s.memberIndex(m)
	if i < 0 || s.rooms[i].current == as {
		return false
	}
	s.rooms[i].current = as
	return true
}

// sendRole sends the client its new role in a room. A client that is still joining gets
// it with the reply to join.
func (s *Session) sendRole(m *hub.Member, role string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if i := s.memberIndex(m); s.phase == connected && i >= 0 && s.rooms[i].joined {
		s.pushLocked(roleFrame(m, role))
		s.flush()
	}
}

func roleFrame(m *hub.Member, role string) *wire.ServerFrame {
	state := m.Room().State()
	state.Role = role
	return &wire.ServerFrame{Body: &wire.ServerFrame_Room{Room: state}}
}

// Sanctioned implements hub.Owner. A banned session is removed from the room before it is
// notified, so that it gets no message of the room after the notification.
func (s *Session) Sanctioned(m *hub.Member, told *wire.Sanction) {
	defer s.guard()
	s.mu.Lock()
	at := s.memberIndex(m)
	switch {
	case at < 0: // it has left
		s.mu.Unlock()
		return
	case !s.rooms[at].joined:
		s.rooms[at].pendingSanctions = append(s.rooms[at].pendingSanctions, told)
		s.mu.Unlock()
		return
	}
	banned := told.GetAction() == protocol.Ban
	if banned {
		s.removeRoom(at)
	}
	s.mu.Unlock()
	if banned {
		s.srv.Hub.Leave(m)
	}
	s.reply(&wire.ServerFrame{Body: &wire.ServerFrame_Sanction{Sanction: told}})
}
