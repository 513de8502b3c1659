package rooms

import (
	"cmp"
	"context"
	"time"

	"github.com/barrage-im/barrage/edge-node/hub"
	"github.com/barrage-im/barrage/edge-node/overload"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/token"
	"github.com/barrage-im/barrage/protocol/wire"
)

// A Read gets a result from core. It has passed the checks of rights and limits, which do not
// block.
type Read[T any] func(context.Context) (T, *protocol.Error)

// Prepared returns a read, or one that fails with the error of preparing it.
func Prepared[T any](read Read[T], err *protocol.Error) Read[T] {
	if err != nil {
		return func(context.Context) (none T, _ *protocol.Error) { return none, err }
	}
	return read
}

// A Page is a page of history, without the messages that the user may not see.
type Page struct {
	Reply   *wire.Messages // without its messages
	Records []byte
}

// History prepares to read a page of a room's messages.
func (s *Service) History(c Caller, h *wire.History) (Read[Page], *protocol.Error) {
	may, err := s.Allowed(c, token.History, h.GetRoom())
	if err != nil {
		return nil, err
	}
	req, err := historyRequest(h, c.Claims().User, may.Rank)
	if err != nil {
		return nil, err
	}
	return limited(s, c, req.GetRoom(), func(ctx context.Context) (Page, *protocol.Error) { return s.readHistory(ctx, c, req) })
}

// Members prepares to read a page of a room's members.
func (s *Service) Members(c Caller, m *wire.Members) (Read[*wire.MembersPage], *protocol.Error) {
	may, err := s.Allowed(c, token.Members, m.GetRoom())
	if err != nil {
		return nil, err
	}
	req, err := membersRequest(m, c.Claims().User, may.Rank)
	if err != nil {
		return nil, err
	}
	return limited(s, c, req.GetRoom(), func(ctx context.Context) (*wire.MembersPage, *protocol.Error) { return s.readMembers(ctx, c, req) })
}

// limited counts a read against the caller's rate limit. The result waits for the admission check,
// also that of a room unless room is empty, and then holds one of the edge's Limits.Reads slots. Only
// the calls of moderators and back ends have no room, and some slots are reserved for them.
func limited[T any](s *Service, c Caller, room string, read Read[T]) (Read[T], *protocol.Error) {
	from := overload.Source{Class: overload.Chat, Room: room}
	if room == "" {
		from.Class = overload.Moderation
	}
	if err := s.rates.allowCall(c, from.Class); err != nil {
		return nil, err
	}
	return func(ctx context.Context) (none T, _ *protocol.Error) {
		if err := s.awaitAdmission(ctx, c, room); err != nil {
			return none, err
		}
		if !s.overload.Reserve(&s.reading, from, 1) {
			return none, tooManyPages()
		}
		defer s.reading.Remove(from, 1)
		if moderated := ModeratedRoom(c, room); moderated != "" {
			if err := s.fetchBan(ctx, c.Claims(), moderated); err != nil {
				return none, err
			}
		}
		return read(ctx)
	}, nil
}

// pageCost estimates the CPU time of a page.
const pageCost = 300 * time.Microsecond

func tooManyPages() *protocol.Error {
	return overloaded("too many pages are being read; try again", 500)
}

// historyRequest checks a request for a page of history.
func historyRequest(h *wire.History, user string, rank rpc.Rank) (*rpc.HistoryRequest, *protocol.Error) {
	req := &rpc.HistoryRequest{
		Room: h.GetRoom(), From: h.GetFrom(), Limit: cmp.Or(h.GetLimit(), protocol.MaxHistory), Reverse: h.GetReverse(), MaxBytes: pageBytes,
		User: user, Rank: uint32(rank), TimeMs: h.GetTimeMs(), Earlier: h.GetEarlier(),
	}
	switch {
	case req.Limit > protocol.MaxHistory:
		return nil, protocol.Errorf(protocol.BadArgument, "limit must be at most %d", protocol.MaxHistory)
	case req.TimeMs != 0 && req.From != 0:
		return nil, protocol.Errorf(protocol.BadArgument, "give either from or time_ms, not both")
	case req.Earlier != 0 && (req.TimeMs == 0 || req.Reverse):
		return nil, protocol.Errorf(protocol.BadArgument, "earlier needs a time_ms above 0, and does not work with reverse")
	case req.Earlier >= req.Limit:
		return nil, protocol.Errorf(protocol.BadArgument, "earlier must be less than limit, which is %d", req.Limit)
	}
	if h.GetEpoch() != "" {
		epoch, err := protocol.ParseEpoch(h.GetEpoch())
		if err != nil {
			return nil, AsError(err)
		}
		req.Epoch = epoch
	}
	return req, nil
}

// membersRequest checks a request for a page of members.
func membersRequest(m *wire.Members, user string, rank rpc.Rank) (*rpc.MembersRequest, *protocol.Error) {
	req := &rpc.MembersRequest{Room: m.GetRoom(), Cursor: m.GetCursor(), Limit: cmp.Or(m.GetLimit(), protocol.MaxMembers), User: user, Rank: uint32(rank)}
	if req.Limit > protocol.MaxMembers {
		return nil, protocol.Errorf(protocol.BadArgument, "limit must be at most %d", protocol.MaxMembers)
	}
	return req, nil
}

// pageBytes bounds the records of a history page. In JSON one byte can become six, and
// the page must stay smaller than protocol.MaxServerFrame.
const pageBytes = 128 << 10

// readHistory reads a page, without the messages that the user may not see. The rights are
// checked again after the read, because they may have changed meanwhile.
func (s *Service) readHistory(ctx context.Context, c Caller, req *rpc.HistoryRequest) (Page, *protocol.Error) {
	if !s.overload.AdmitRequest(ctx, overload.Bulk, pageCost) {
		return Page{}, tooManyPages()
	}
	page, err := s.core.ReadHistory(ctx, req)
	if err != nil {
		return Page{}, AsError(err)
	}
	if ban := page.GetBan(); ban != nil {
		return Page{}, hub.Refusal(req.GetRoom(), ban)
	}
	if code := protocol.Code(page.GetCode()); code != protocol.OK {
		return Page{}, pageError(code, page)
	}
	if req.GetTimeMs() != 0 && page.GetTimeSeq() == 0 {
		return Page{}, protocol.Errorf(protocol.Unsupported, "history can be read by time once the core nodes are upgraded; until then, use from")
	}
	may, denied := s.allowed(c, token.History, req.GetRoom())
	if denied != nil {
		return Page{}, denied
	}
	records, err := hub.VisibleTo(page.GetRecords(), req.GetUser(), may.moderates())
	if err != nil {
		return Page{}, DamagedPage()
	}
	return Page{&wire.Messages{
		Room: req.GetRoom(), Epoch: protocol.FormatEpoch(page.GetEpoch()), First: page.GetFirst(), Head: page.GetHead(), More: page.GetMore(),
		TimeSeq: page.GetTimeSeq(),
	}, records}, nil
}

// readMembers reads a page. The rights are checked again, as in readHistory.
func (s *Service) readMembers(ctx context.Context, c Caller, req *rpc.MembersRequest) (*wire.MembersPage, *protocol.Error) {
	if !s.overload.AdmitRequest(ctx, overload.Bulk, pageCost) {
		return nil, tooManyPages()
	}
	page, err := s.core.ListMembers(ctx, req)
	if err != nil {
		return nil, AsError(err)
	}
	if ban := page.GetBan(); ban != nil {
		return nil, hub.Refusal(req.GetRoom(), ban)
	}
	if code := protocol.Code(page.GetCode()); code != protocol.OK {
		return nil, pageError(code, &rpc.HistoryPage{Epoch: page.GetEpoch()})
	}
	if _, denied := s.allowed(c, token.Members, req.GetRoom()); denied != nil {
		return nil, denied
	}
	reply := &wire.MembersPage{Room: req.GetRoom(), Cursor: page.GetCursor(), Total: page.GetTotal(), CountsOnly: page.GetCountsOnly()}
	for _, u := range page.GetUsers() {
		reply.Members = append(reply.Members, &wire.Member{User: u.GetUser(), Name: u.GetName(), Sessions: u.GetSessions(), Profile: rpc.DecodeProfile(u.GetProfile())})
	}
	return reply, nil
}
