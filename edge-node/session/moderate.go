package session

import (
	"github.com/barrage-im/barrage/edge-node/rooms"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/wire"
)

// moderate sends a moderator's command to core. The client gets its reply when core has
// answered.
func (s *Session) moderate(id uint64, m *wire.Moderate) {
	command, err := s.srv.Rooms.Moderate(s, m)
	switch {
	case err != nil:
		s.refuse(id, err)
	case !s.afford(moderateCost):
		s.refuse(id, &protocol.Error{Code: protocol.RateLimited, Message: "too many moderation commands; slow down", RetryAfter: 200})
	case m.GetAction() == protocol.Approve:
		read, err := s.srv.Rooms.Approve(s, command)
		goRead(s, id, read, err, func(command *rooms.Command) { s.sendCommand(id, command) })
	default:
		s.sendCommand(id, command)
	}
}

func (s *Session) sendCommand(id uint64, command *rooms.Command) {
	if err := s.countCommand(); err != nil {
		s.refuse(id, err)
		return
	}
	answered := func(reply *wire.Moderated, err *protocol.Error) {
		defer s.guard()
		s.countAnswer()
		if err != nil {
			s.refuse(id, err)
			return
		}
		s.reply(&wire.ServerFrame{Id: id, Body: &wire.ServerFrame_Moderated{Moderated: reply}})
	}
	if err := command.Send(answered); err != nil {
		answered(nil, err)
	}
}

// countCommand counts a command that core has to answer; countAnswer counts the answer.
func (s *Session) countCommand() *protocol.Error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open >= int32(s.srv.cfg.Outstanding) {
		return &protocol.Error{Code: protocol.Overloaded, Message: "too many commands are unanswered; wait for their answers", RetryAfter: 100}
	}
	s.open++
	return nil
}

func (s *Session) countAnswer() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open--
}
