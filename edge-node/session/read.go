package session

import (
	"context"

	"github.com/barrage-im/barrage/edge-node/rooms"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/wire"
)

// goRead runs a read in a new goroutine, and passes its result to reply. err is the error of
// preparing the read.
func goRead[T any](s *Session, id uint64, read rooms.Read[T], err *protocol.Error, reply func(T)) {
	if err != nil {
		s.refuse(id, err)
		return
	}
	s.srv.done.Go(func() {
		defer s.guard()
		ctx, cancel := context.WithTimeout(s.srv.ctx, readTimeout)
		defer cancel()
		result, err := read(ctx)
		if err != nil {
			s.refuse(id, err)
			return
		}
		reply(result)
	})
}

func (s *Session) history(id uint64, h *wire.History) {
	read, err := s.srv.Rooms.History(s, h)
	goRead(s, id, read, err, func(page rooms.Page) {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.phase != connected {
			return
		}
		out, err := protocol.AppendMessages(s.out, s.format.Encoding(), id, page.Reply, page.Records)
		if err != nil {
			out = protocol.AppendError(s.out, s.format.Encoding(), id, rooms.DamagedPage())
		}
		s.out = out
		s.flush()
	})
}

func (s *Session) members(id uint64, m *wire.Members) {
	read, err := s.srv.Rooms.Members(s, m)
	goRead(s, id, read, err, func(page *wire.MembersPage) {
		s.reply(&wire.ServerFrame{Id: id, Body: &wire.ServerFrame_Members{Members: page}})
	})
}
