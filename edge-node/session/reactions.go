package session

import (
	"github.com/barrage-im/barrage/edge-node/hub"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/wire"
)

// react counts a reaction. The reply does not wait for core.
func (s *Session) react(id uint64, r *wire.React) {
	if _, err := s.memberIn(r.GetRoom()); err != nil {
		s.refuse(id, err)
		return
	}

	reply := func(struct{}) {
		s.reply(&wire.ServerFrame{Id: id, Body: &wire.ServerFrame_Reacted{Reacted: &wire.Reacted{}}})
	}
	// React returns a function only if it has to wait for the admission check. goRead runs that in the background, or
	// sends the refusal if there is an error.
	later, err := s.srv.Rooms.React(s, r.GetRoom(), r.GetKind(), max(r.GetCount(), 1))
	if later == nil && err == nil {
		reply(struct{}{})
		return
	}
	goRead(s, id, later, err, reply)
}

func (s *Session) watchReactions(id uint64, w *wire.WatchReactions) {
	m, err := s.memberIn(w.GetRoom())
	if err != nil {
		s.refuse(id, err)
		return
	}
	s.reply(&wire.ServerFrame{Id: id, Body: &wire.ServerFrame_Reactions{Reactions: m.WatchReactions()}})
}

// InRoom implements rooms.Caller.
func (s *Session) InRoom(room string) bool {
	_, err := s.memberIn(room)
	return err == nil
}

// memberIn returns the session's member in a room whose join has received a response.
func (s *Session) memberIn(room string) (*hub.Member, *protocol.Error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if i := s.roomIndex(room); i >= 0 && s.rooms[i].joined {
		return s.rooms[i].member, nil
	}
	return nil, protocol.Errorf(protocol.NotJoined, "this connection is not in the room; join it first")
}
