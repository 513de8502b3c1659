package session

import (
	"slices"

	"github.com/barrage-im/barrage/edge-node/hub"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/token"
	"github.com/barrage-im/barrage/protocol/wire"
)

// join starts to join a room. The hub calls Joined or JoinFailed.
func (s *Session) join(id uint64, j *wire.Join) {
	room := j.GetRoom()
	may, err := s.authorise(token.Join, room)
	if err != nil {
		s.refuse(id, err)
		return
	}
	if !s.afford(joinCost) {
		s.refuse(id, &protocol.Error{Code: protocol.RateLimited, Message: "too many joins; slow down", RetryAfter: 200})
		return
	}
	req := hub.JoinRequest{ID: id, Since: j.GetSince(), Resume: j.Since != nil, Recent: j.GetRecent(), Rank: may.rank, Role: may.role}
	if req.Recent > protocol.MaxRecent {
		s.refuse(id, protocol.Errorf(protocol.BadArgument, "recent must be at most %d; read more with history", protocol.MaxRecent))
		return
	}
	if err := protocol.CheckDeliverRate(j.GetDeliverRate()); err != nil {
		s.refuse(id, asError(err))
		return
	}
	if j.GetEpoch() != "" {
		epoch, err := protocol.ParseEpoch(j.GetEpoch())
		if err != nil {
			s.refuse(id, asError(err))
			return
		}
		req.Epoch = epoch
	}
	moderatedRoom := ""
	if protocol.IsFeed(room) {
		moderatedRoom = s.moderatedRoom(room)
	}
	m := hub.NewMember(s, s.conn, &s.sent, req)
	if s.srv.samples(j) {
		m.AcceptSamples(j.GetDeliverRate())
	}
	s.mu.Lock()
	if s.phase != connected {
		s.mu.Unlock()
		return
	}
	if s.roomIndex(room) >= 0 {
		err = protocol.Errorf(protocol.AlreadyJoined, "this connection is in the room already")
	} else if len(s.rooms) >= s.srv.cfg.Rooms {
		err = protocol.Errorf(protocol.TooManyRooms, "a connection may be in %d rooms; leave one first", s.srv.cfg.Rooms)
	} else {
		s.rooms = append(s.rooms, joinedRoom{room: room, moderatedRoom: moderatedRoom, member: m, current: may.roomRole})
	}
	s.mu.Unlock()
	if err != nil {
		s.refuse(id, err)
		return
	}
	s.enter(m, room, may.policy)
}

// roomIndex finds a room; -1 if the session is not in it. Caller holds mu.
func (s *Session) roomIndex(room string) int {
	return slices.IndexFunc(s.rooms, func(r joinedRoom) bool { return r.room == room })
}

// memberIndex finds the room of a member; -1 if the session has left it. Caller holds mu.
func (s *Session) memberIndex(m *hub.Member) int {
	return slices.IndexFunc(s.rooms, func(r joinedRoom) bool { return r.member == m })
}

func (s *Session) removeRoom(i int) {
	end := len(s.rooms) - 1
	s.rooms[i] = s.rooms[end]
	s.rooms[end] = joinedRoom{}
	s.rooms = s.rooms[:end]
}

// Identity implements hub.Owner.
func (s *Session) Identity() (user, name string) {
	c := s.who()
	return c.User, c.Name
}

// Joined implements hub.Owner.
func (s *Session) Joined(m *hub.Member, reply *wire.Joined, records []byte) {
	defer s.guard()
	may, err := s.allowed(token.Join, reply.GetRoom())
	if is := may.roomRole; err == nil && (is.role != m.Join.Role || is.rank != m.Join.Rank) {
		err = &protocol.Error{Code: protocol.Unavailable, Message: "your role in the room has changed meanwhile; join again", RetryAfter: 100}
	}
	if err != nil { // the reply was made for the client's role at the time of the request
		s.srv.hub.Leave(m)
		s.JoinFailed(m, err)
		return
	}
	if !s.admitted(m, reply, records) {
		s.srv.hub.Leave(m) // the client has disconnected or left in the meantime
	}
}

// admitted sends the reply, and reports whether the session is still in the room.
func (s *Session) admitted(m *hub.Member, reply *wire.Joined, records []byte) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := s.memberIndex(m)
	if s.phase != connected || i < 0 {
		return false
	}
	out, err := protocol.AppendJoined(s.out, s.format.Encoding(), m.Join.ID, reply, records)
	if err != nil {
		// The tail's records were checked when they arrived, so memory must be corrupt.
		s.endLocked(protocol.Errorf(protocol.CloseInternal, "the room's messages cannot be encoded; connect again"))
		return false
	}
	s.out = out
	seat := &s.rooms[i]
	seat.joined = true
	s.visitSoon()
	s.admit = append(s.admit, m)
	banned := false
	for _, told := range seat.pendingSanctions { // those that arrived during the join
		s.pushLocked(&wire.ServerFrame{Body: &wire.ServerFrame_Sanction{Sanction: told}})
		banned = banned || told.GetAction() == protocol.Ban
	}
	seat.pendingSanctions = nil
	if seat.current.role != m.Join.Role && !banned { // the role has changed during the join
		s.pushLocked(roleFrame(m, seat.current.role))
	}
	if banned {
		s.admit = s.admit[:len(s.admit)-1]
		s.removeRoom(i)
	}
	s.flush()
	return !banned
}

// JoinFailed implements hub.Owner.
func (s *Session) JoinFailed(m *hub.Member, err *protocol.Error) {
	defer s.guard()
	s.mu.Lock()
	if i := s.memberIndex(m); i >= 0 {
		s.removeRoom(i)
	}
	s.mu.Unlock()
	s.refuse(m.Join.ID, err)
}

// leave handles a request to leave a room. A room that is still being joined cannot be
// left yet.
func (s *Session) leave(id uint64, l *wire.Leave) {
	s.mu.Lock()
	i := s.roomIndex(l.GetRoom())
	if i < 0 || !s.rooms[i].joined {
		s.mu.Unlock()
		s.refuse(id, protocol.Errorf(protocol.NotJoined, "this connection is not in the room"))
		return
	}
	m := s.rooms[i].member
	s.removeRoom(i)
	s.mu.Unlock()
	s.srv.hub.Leave(m)
	s.reply(&wire.ServerFrame{Id: id, Body: &wire.ServerFrame_Left{Left: &wire.Left{Room: l.GetRoom()}}})
}
