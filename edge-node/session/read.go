package session

import (
	"cmp"
	"context"
	"time"

	"github.com/barrage-im/barrage/edge-node/hub"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/token"
	"github.com/barrage-im/barrage/protocol/wire"
)

// pageBytes bounds the records of a history page. In JSON one byte can become six, and
// the page must stay smaller than protocol.MaxServerFrame.
const pageBytes = 128 << 10

// goRead runs a read from core in a new goroutine, if the user's limit and the edge's
// limit allow it.
func (s *Session) goRead(id uint64, read func(ctx context.Context)) {
	if ok, wait := s.srv.pages.Allow(s.who().User, time.Now()); !ok {
		s.refuse(id, &protocol.Error{Code: protocol.RateLimited, Message: "too many pages requested; slow down", RetryAfter: ceilMS(wait)})
		return
	}
	done, err := s.srv.takeReader()
	if err != nil {
		s.refuse(id, err)
		return
	}
	s.srv.done.Go(func() {
		defer done()
		defer s.guard()
		ctx, cancel := context.WithTimeout(s.srv.ctx, readTimeout)
		defer cancel()
		read(ctx)
	})
}

func (s *Session) history(id uint64, h *wire.History) {
	may, err := s.authorise(token.History, h.GetRoom())
	var req *rpc.HistoryRequest
	if err == nil {
		req, err = historyRequest(h, s.who().User, may.rank)
	}
	if err != nil {
		s.refuse(id, err)
		return
	}
	s.goRead(id, func(ctx context.Context) {
		page, records, err := s.srv.readHistory(ctx, req, s.allowed)
		if err != nil {
			s.refuse(id, err)
			return
		}
		s.sendPage(id, page, records)
	})
}

// historyRequest checks a request for a page of history.
func historyRequest(h *wire.History, user string, rank rpc.Rank) (*rpc.HistoryRequest, *protocol.Error) {
	req := &rpc.HistoryRequest{
		Room: h.GetRoom(), From: h.GetFrom(), Limit: cmp.Or(h.GetLimit(), protocol.MaxHistory), Reverse: h.GetReverse(), MaxBytes: pageBytes,
		User: user, Rank: uint32(rank),
	}
	if req.Limit > protocol.MaxHistory {
		return nil, protocol.Errorf(protocol.BadArgument, "limit must be at most %d", protocol.MaxHistory)
	}
	if h.GetEpoch() != "" {
		epoch, err := protocol.ParseEpoch(h.GetEpoch())
		if err != nil {
			return nil, asError(err)
		}
		req.Epoch = epoch
	}
	return req, nil
}

// readHistory reads a page, without the messages that the user may not see. allowed is
// called after the read, because the user's rights may have changed meanwhile.
func (s *Server) readHistory(ctx context.Context, req *rpc.HistoryRequest, allowed func(verb, room string) (permission, *protocol.Error)) (*wire.Messages, []byte, *protocol.Error) {
	page, err := s.core.ReadHistory(ctx, req)
	if err != nil {
		return nil, nil, asError(err)
	}
	if code := protocol.Code(page.GetCode()); code != protocol.OK {
		return nil, nil, pageError(code, page)
	}
	may, denied := allowed(token.History, req.GetRoom())
	if denied != nil {
		return nil, nil, denied
	}
	records, err := hub.VisibleTo(page.GetRecords(), req.GetUser(), may.moderates())
	if err != nil {
		return nil, nil, damagedPage()
	}
	return &wire.Messages{
		Room: req.GetRoom(), Epoch: protocol.FormatEpoch(page.GetEpoch()), First: page.GetFirst(), Head: page.GetHead(), More: page.GetMore(),
	}, records, nil
}

// sendPage sends a page of records.
func (s *Session) sendPage(id uint64, reply *wire.Messages, records []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.phase != connected {
		return
	}
	out, err := protocol.AppendMessages(s.out, s.format.Encoding(), id, reply, records)
	if err != nil {
		out = protocol.AppendError(s.out, s.format.Encoding(), id, damagedPage())
	}
	s.out = out
	s.flush()
}

func (s *Session) members(id uint64, m *wire.Members) {
	may, err := s.authorise(token.Members, m.GetRoom())
	var req *rpc.MembersRequest
	if err == nil {
		req, err = membersRequest(m, s.who().User, may.rank)
	}
	if err != nil {
		s.refuse(id, err)
		return
	}
	s.goRead(id, func(ctx context.Context) {
		reply, err := s.srv.readMembers(ctx, req, s.allowed)
		if err != nil {
			s.refuse(id, err)
			return
		}
		s.reply(&wire.ServerFrame{Id: id, Body: &wire.ServerFrame_Members{Members: reply}})
	})
}

// membersRequest checks a request for a page of members.
func membersRequest(m *wire.Members, user string, rank rpc.Rank) (*rpc.MembersRequest, *protocol.Error) {
	req := &rpc.MembersRequest{Room: m.GetRoom(), Cursor: m.GetCursor(), Limit: cmp.Or(m.GetLimit(), protocol.MaxMembers), User: user, Rank: uint32(rank)}
	if req.Limit > protocol.MaxMembers {
		return nil, protocol.Errorf(protocol.BadArgument, "limit must be at most %d", protocol.MaxMembers)
	}
	return req, nil
}

// readMembers reads a page. allowed is called after the read, as in readHistory.
func (s *Server) readMembers(ctx context.Context, req *rpc.MembersRequest, allowed func(verb, room string) (permission, *protocol.Error)) (*wire.MembersPage, *protocol.Error) {
	page, err := s.core.ListMembers(ctx, req)
	if err != nil {
		return nil, asError(err)
	}
	if code := protocol.Code(page.GetCode()); code != protocol.OK {
		return nil, pageError(code, &rpc.HistoryPage{Epoch: page.GetEpoch()})
	}
	if _, denied := allowed(token.Members, req.GetRoom()); denied != nil {
		return nil, denied
	}
	reply := &wire.MembersPage{Room: req.GetRoom(), Cursor: page.GetCursor(), Total: page.GetTotal(), CountsOnly: page.GetCountsOnly()}
	for _, u := range page.GetUsers() {
		reply.Members = append(reply.Members, &wire.Member{User: u.GetUser(), Name: u.GetName(), Sessions: u.GetSessions()})
	}
	return reply, nil
}
