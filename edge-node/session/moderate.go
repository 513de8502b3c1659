package session

import (
	"context"

	"github.com/barrage-im/barrage/edge-node/rooms"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/wire"
)

// moderate sends a moderator's command to core. The client gets its reply when core has
// responded.
func (s *Session) moderate(id uint64, m *wire.Moderate) {
	command, err := s.srv.Rooms.Moderate(s, m)
	switch {
	case err != nil:
		s.refuse(id, err)
	case !s.afford(moderateCost):
		s.refuse(id, &protocol.Error{Code: protocol.RateLimited, Message: "too many moderation commands; slow down", RetryAfter: 200})
	case command.Waits():
		callInOrder(s, id, command.Run, func(reply *wire.Moderated) *wire.ServerFrame {
			return &wire.ServerFrame{Id: id, Body: &wire.ServerFrame_Moderated{Moderated: reply}}
		})
	default:
		s.sendCommand(id, command)
	}
}

// configure changes or reads a room's settings.
func (s *Session) configure(id uint64, c *wire.Configure) {
	call := func(ctx context.Context) (*wire.Configured, *protocol.Error) { return s.srv.Rooms.Configure(ctx, s, c) }
	callInOrder(s, id, call, func(reply *wire.Configured) *wire.ServerFrame {
		return &wire.ServerFrame{Id: id, Body: &wire.ServerFrame_Configured{Configured: reply}}
	})
}

// callInOrder makes a call after the session's earlier ones, and replies with its result. Only OnFrame may call it.
func callInOrder[T any](s *Session, id uint64, call rooms.Read[T], frame func(T) *wire.ServerFrame) {
	if err := s.countCommand(); err != nil {
		s.refuse(id, err)
		return
	}

	// The calls form a chain: each waits until the previous one has closed its channel.
	p := s.ensurePublisher()
	done := make(chan struct{})
	earlier := p.lastCall
	p.lastCall = done

	s.srv.done.Go(func() {
		defer s.recoverPanic()
		defer close(done)
		defer s.countResponse()

		if earlier != nil {
			<-earlier
		}

		ctx, cancel := context.WithTimeout(s.srv.ctx, readTimeout)
		defer cancel()
		if result, err := call(ctx); err != nil {
			s.refuse(id, err)
		} else {
			s.reply(frame(result))
		}
	})
}

func (s *Session) sendCommand(id uint64, command *rooms.Command) {
	if err := s.countCommand(); err != nil {
		s.refuse(id, err)
		return
	}

	onResult := func(reply *wire.Moderated, err *protocol.Error) {
		defer s.recoverPanic()
		s.countResponse()
		if err != nil {
			s.refuse(id, err)
			return
		}
		s.reply(&wire.ServerFrame{Id: id, Body: &wire.ServerFrame_Moderated{Moderated: reply}})
	}
	if err := command.Send(onResult); err != nil {
		onResult(nil, err)
	}
}

// countCommand counts a command that awaits core's response; countResponse counts the response.
func (s *Session) countCommand() *protocol.Error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.unanswered >= int32(s.srv.cfg.Outstanding) {
		return &protocol.Error{Code: protocol.Overloaded, Message: "too many commands are unanswered; wait for their answers", RetryAfter: 100}
	}
	s.unanswered++
	return nil
}

func (s *Session) countResponse() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unanswered--
}
