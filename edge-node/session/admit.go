package session

import (
	"github.com/barrage-im/barrage/edge-node/admission"
	"github.com/barrage-im/barrage/edge-node/hub"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// mayConnect asks the application's back end whether a user may connect. An error has a close
// code.
func (s *Session) mayConnect(user, name string) *protocol.Error {
	return s.srv.cfg.Admission.Connect(s.srv.ctx, admission.Question{User: user, Name: name})
}

// enter joins a room in the hub, after the application's back end has admitted the user
// if the room's policy asks for that. The client's other commands do not wait.
func (s *Session) enter(m *hub.Member, room string, policy *rpc.Policy) {
	asks := policy.GetAdmission()
	if protocol.IsFeed(room) {
		asks = "" // the room's own moderators may always read its moderation feed
	}
	user, name := s.Identity()
	s.srv.cfg.Admission.Join(s.srv.ctx, asks, admission.Question{User: user, Name: name, Room: room}, func(err *protocol.Error) {
		defer s.guard()
		if err != nil {
			s.JoinFailed(m, err)
			return
		}
		if s.is(connected) { // a client that disconnects now leaves again with the hub's answer
			s.srv.hub.Join(m, room)
		}
	})
}
