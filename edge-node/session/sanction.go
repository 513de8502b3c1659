package session

import (
	"github.com/barrage-im/barrage/edge-node/hub"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// checkSanctions returns the refusal that core would give to a muted or banned user, if this
// edge knows of the sanction. The message is then neither filtered nor sent to core.
func (s *Server) checkSanctions(user, room string, rank rpc.Rank) *protocol.Error {
	r := s.hub.Room(room)
	if r == nil {
		return nil
	}
	moderation := r.Moderation()
	for _, action := range []string{protocol.Ban, protocol.Mute} {
		if sanction := hub.Sanction(moderation, action, user, rank); sanction != nil {
			return hub.Refusal(sanction)
		}
	}
	return nil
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
		s.srv.hub.Leave(m)
	}
	s.reply(&wire.ServerFrame{Body: &wire.ServerFrame_Sanction{Sanction: told}})
}
