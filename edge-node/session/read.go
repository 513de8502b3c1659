package session

import (
	"context"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/edge-node/rooms"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/wire"
)

// A pageQueue holds a connection's requests for history and members. A request is read only
// when the earlier replies have been passed to the connection. So a client on a slow line gets
// all its pages, and occupies neither memory nor the edge's Limits.Reads in the meantime.
type pageQueue struct {
	waiting []*wire.ClientFrame
	bytes   int // the sum of pageCost over waiting
	reading int // requests that core has not answered
}

func pageCost(f *wire.ClientFrame) int { return pageOverhead + proto.Size(f) }

// queuePage handles the commands history and members.
func (s *Session) queuePage(f *wire.ClientFrame) {
	s.mu.Lock()
	if s.pages == nil {
		s.pages = &pageQueue{}
	}
	q := s.pages
	fits := q.bytes < maxPageQueue
	if fits {
		q.waiting, q.bytes = append(q.waiting, f), q.bytes+pageCost(f)
		s.startPages()
	}
	s.mu.Unlock()
	if !fits {
		s.refuse(f.GetId(), &protocol.Error{Code: protocol.Overloaded, Message: "too many requests for pages are unanswered; wait for their answers", RetryAfter: 500})
	}
}

// startPages starts the reads that there is room for. Caller holds mu.
func (s *Session) startPages() {
	q := s.pages
	if q == nil || s.phase != connected || len(s.out) > 0 {
		return
	}
	for len(q.waiting) > 0 && q.reading < pagesAtOnce {
		f := q.waiting[0]
		q.waiting, q.bytes = q.waiting[1:], q.bytes-pageCost(f)
		q.reading++
		s.srv.done.Go(func() {
			defer s.guard()
			page := s.readPage(f)
			s.mu.Lock()
			defer s.mu.Unlock()
			q.reading--
			if s.phase == connected {
				s.pushLarge(page)
				s.flush()
			}
		})
	}
	if q.reading == 0 {
		s.pages = nil
	}
}

// readPage returns the encoded reply to history or members.
func (s *Session) readPage(f *wire.ClientFrame) []byte {
	enc, id := s.format.Encoding(), f.GetId()
	refusal := func(err *protocol.Error) []byte {
		s.srv.Rooms.CountRefusal(err)
		return protocol.AppendError(nil, enc, id, err)
	}
	ctx, cancel := context.WithTimeout(s.srv.ctx, readTimeout)
	defer cancel()
	if m := f.GetMembers(); m != nil {
		read, err := s.srv.Rooms.Members(s, m)
		if err != nil {
			return refusal(err)
		}
		page, err := read(ctx)
		if err != nil {
			return refusal(err)
		}
		return protocol.AppendServer(nil, enc, &wire.ServerFrame{Id: id, Body: &wire.ServerFrame_Members{Members: page}})
	}
	read, err := s.srv.Rooms.History(s, f.GetHistory())
	if err != nil {
		return refusal(err)
	}
	page, err := read(ctx)
	if err != nil {
		return refusal(err)
	}
	encoded, damage := protocol.AppendMessages(nil, enc, id, page.Reply, page.Records)
	if damage != nil {
		return refusal(rooms.DamagedPage())
	}
	return encoded
}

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
