package session

import (
	"errors"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops/steady"
	"github.com/barrage-im/barrage/protocol/transport"
	"github.com/barrage-im/barrage/protocol/wire"
)

// reply sends a frame, or keeps it until the connection can accept it.
func (s *Session) reply(frame *wire.ServerFrame) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.phase >= closing {
		return
	}
	s.pushLocked(frame)
	s.flush()
}

// pushLocked adds a frame to the waiting ones. Caller holds mu.
func (s *Session) pushLocked(frame *wire.ServerFrame) {
	s.out = protocol.AppendServer(s.out, s.format.Encoding(), frame)
}

// pushLarge adds an encoded page, or a reply to a join, to the waiting frames. One of them may
// be larger than Config.Outbox, so they do not count against it: their callers bound them.
// Caller holds mu.
func (s *Session) pushLarge(encoded []byte) {
	s.largeBytes += int32(len(encoded))
	if len(s.out) == 0 {
		s.out = encoded
		return
	}
	s.out = append(s.out, encoded...)
}

func (s *Session) refuse(id uint64, err *protocol.Error) {
	s.srv.Rooms.CountRefusal(err)
	s.reply(&wire.ServerFrame{Id: id, Body: &wire.ServerFrame_Error{Error: protocol.WireError(err)}})
}

// flush sends the waiting frames. Members whose reply to join has been sent start to
// receive messages. Caller holds mu.
func (s *Session) flush() {
	if len(s.out) == 0 {
		return
	}

	encoded := s.out
	// Add the transport's framing, such as a WebSocket header. A plain stream needs none.
	if s.format != transport.Stream {
		encoded = s.format.AppendImage(make([]byte, 0, len(s.out)+transport.ImageOverhead), s.out)
	}

	began := steady.Nano(s.srv.now())
	err := s.conn.Send(encoded)
	switch {
	case err == nil:
		s.out = nil // the connection now owns the buffer
		s.largeBytes = 0
		s.beat.Flushed(began, steady.Nano(s.srv.now()))

		joinedMembers := s.awaitingActivation
		s.awaitingActivation = nil
		for _, m := range joinedMembers {
			m.Activate()
		}
		s.startPages()
	case errors.Is(err, transport.ErrBusy):
		if len(s.out)-int(s.largeBytes) > 2*s.srv.cfg.Outbox {
			s.srv.met.outbox.Inc()
			s.endLocked(protocol.Errorf(protocol.CloseSlow, "this connection does not read its replies"))
		}
	}
}

// full reports whether too many replies wait because the client does not read them.
func (s *Session) full() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.out)-int(s.largeBytes) > s.srv.cfg.Outbox
}

// backedUp reports whether the outbox has no space for the reply to a join, which may have many messages. Unlike full,
// it also counts the waiting pages and replies to joins.
func (s *Session) backedUp() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.out) > s.srv.cfg.Outbox
}
