package session

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/edge-node/auth"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/token"
	"github.com/barrage-im/barrage/protocol/wire"
)

// The calls of applications' servers, besides Post. They do what the commands of the same
// names do for a client, and have the same limits.

// outFor is how long a user who was taken out of a room cannot come back. Every edge is
// notified within that time, unless it has no connection to core.
const outFor = 10 * time.Second

// History returns a page of a room's messages.
func (s *Server) History(ctx context.Context, claims *auth.Claims, h *wire.History) (*wire.Messages, *protocol.Error) {
	may, err := s.authorise(claims, token.History, h.GetRoom())
	if err != nil {
		return nil, err
	}
	req, err := historyRequest(h, claims.User, may.rank)
	if err != nil {
		return nil, err
	}
	done, err := s.beginRead(claims)
	if err != nil {
		return nil, err
	}
	defer done()
	page, records, err := s.readHistory(ctx, req, s.permitted(claims))
	if err != nil {
		return nil, err
	}
	for len(records) > 0 {
		_, body, rest, ok := protocol.NextRecord(records)
		m := &wire.Message{}
		if !ok || proto.Unmarshal(body, m) != nil {
			return nil, damagedPage()
		}
		page.Messages, records = append(page.Messages, m), rest
	}
	return page, nil
}

// Members returns a page of a room's members.
func (s *Server) Members(ctx context.Context, claims *auth.Claims, m *wire.Members) (*wire.MembersPage, *protocol.Error) {
	may, err := s.authorise(claims, token.Members, m.GetRoom())
	if err != nil {
		return nil, err
	}
	req, err := membersRequest(m, claims.User, may.rank)
	if err != nil {
		return nil, err
	}
	done, err := s.beginRead(claims)
	if err != nil {
		return nil, err
	}
	defer done()
	return s.readMembers(ctx, req, s.permitted(claims))
}

// LookAtRooms returns the heads and the numbers of members of rooms, in the order of names.
// A room that the user may not look at has a code.
func (s *Server) LookAtRooms(ctx context.Context, claims *auth.Claims, names []string) ([]*rpc.RoomGlance, *protocol.Error) {
	done, err := s.beginRead(claims)
	if err != nil {
		return nil, err
	}
	defer done()
	list := make([]*rpc.RoomGlance, len(names))
	var at []int // indexes in list of the rooms that core is asked for
	req := &rpc.LookAtRoomsRequest{}
	for i, name := range names {
		if _, err := s.authorise(claims, token.Members, name); err != nil {
			list[i] = &rpc.RoomGlance{Code: uint32(err.Code)}
			continue
		}
		req.Rooms, at = append(req.Rooms, name), append(at, i)
	}
	if len(at) == 0 {
		return list, nil
	}
	res, failed := s.core.LookAtRooms(ctx, req)
	if failed != nil || len(res.GetRooms()) != len(at) {
		return nil, asError(failed)
	}
	for i, room := range res.GetRooms() {
		list[at[i]] = room
	}
	return list, nil
}

// Moderate carries out a moderator's command, except approve.
func (s *Server) Moderate(ctx context.Context, claims *auth.Claims, m *wire.Moderate) (*wire.Moderated, *protocol.Error) {
	may, err := s.authorise(claims, token.Moderate, m.GetRoom())
	if err != nil {
		return nil, err
	}
	if m.GetAction() == protocol.Approve {
		return nil, protocol.Errorf(protocol.BadArgument, "messages can only be approved over a connection, by a moderator who has read them")
	}
	return s.command(ctx, claims, may.rank, m)
}

// TakeOut removes a user from a room, on all edges. The user may come back after outFor.
func (s *Server) TakeOut(ctx context.Context, claims *auth.Claims, room, user, reason string) (*wire.Moderated, *protocol.Error) {
	if _, err := s.authorise(claims, token.Manage, room); err != nil {
		return nil, err
	}
	// The short ban below would replace a longer one, which has taken the user out already.
	rank := roleIn(&auth.Claims{User: user}, s.policy(room), room).rank
	page, err := s.core.ListMembers(ctx, &rpc.MembersRequest{Room: room, Limit: 1, User: user, Rank: uint32(rank)})
	if err != nil {
		return nil, asError(err)
	}
	switch code := protocol.Code(page.GetCode()); code {
	case protocol.OK:
	case protocol.Banned:
		return &wire.Moderated{Room: room, Action: protocol.Ban}, nil
	default:
		return nil, pageError(code, &rpc.HistoryPage{Epoch: page.GetEpoch()})
	}
	return s.command(ctx, claims, rpc.Rank_OWNER, &wire.Moderate{
		Room: room, Action: protocol.Ban, User: user, DurationMs: uint64(outFor.Milliseconds()), Reason: reason,
	})
}

// command sends a moderator's command to core and waits for the answer.
func (s *Server) command(ctx context.Context, claims *auth.Claims, rank rpc.Rank, m *wire.Moderate) (*wire.Moderated, *protocol.Error) {
	if err := s.checkModerate(m); err != nil {
		return nil, err
	}
	if err := s.affordCall(claims); err != nil {
		return nil, err
	}
	answer := make(chan *rpc.Result, 1)
	if err := s.core.Moderate(s.moderateCommand(claims, rank, m), func(r *rpc.Result) { answer <- r }); err != nil {
		return nil, err
	}
	select {
	case r := <-answer:
		if code := protocol.Code(r.GetCode()); code != protocol.OK {
			return nil, moderateError(code, r)
		}
		s.met.moderated.WithLabelValues(m.GetAction()).Inc()
		return moderatedReply(m.GetRoom(), m.GetAction(), m.GetDurationMs(), r), nil
	case <-ctx.Done():
	case <-s.ctx.Done():
	}
	return nil, moderateError(protocol.Timeout, nil)
}

// Allowed checks whether a user may call an operation on a room. The operations themselves
// check again, with the user's rank.
func (s *Server) Allowed(claims *auth.Claims, verb, room string) *protocol.Error {
	_, err := s.authorise(claims, verb, room)
	return err
}

// anyRoom is not a valid room name: only the pattern * matches it.
const anyRoom = "\x00"

// authorise checks a room's name, and whether the user may use verb there.
func (s *Server) authorise(claims *auth.Claims, verb, room string) (permission, *protocol.Error) {
	if _, err := protocol.CanonicalRoom(room); err != nil {
		return permission{}, asError(err)
	}
	return s.allowedWithoutSession(claims, verb, room)
}

func (s *Server) permitted(claims *auth.Claims) func(verb, room string) (permission, *protocol.Error) {
	return func(verb, room string) (permission, *protocol.Error) {
		return s.allowedWithoutSession(claims, verb, room)
	}
}

// affordCall counts a call. A user without a token for servers has the same limit as for
// reading pages over a connection.
func (s *Server) affordCall(claims *auth.Claims) *protocol.Error {
	if token.ForServers(claims.Rooms) {
		return s.affordService(claims)
	}
	if ok, wait := s.pages.Allow(claims.User, time.Now()); !ok {
		return &protocol.Error{Code: protocol.RateLimited, Message: "too many requests; slow down", RetryAfter: ceilMS(wait)}
	}
	return nil
}

// beginRead counts a call, and takes a place for reading a page.
func (s *Server) beginRead(claims *auth.Claims) (done func(), err *protocol.Error) {
	if err := s.affordCall(claims); err != nil {
		return nil, err
	}
	return s.takeReader()
}

// takeReader takes one of the edge's Config.Reads places for reading a page, until done is
// called.
func (s *Server) takeReader() (done func(), err *protocol.Error) {
	select {
	case s.reading <- struct{}{}:
		return func() { <-s.reading }, nil
	default:
		return nil, &protocol.Error{Code: protocol.Overloaded, Message: "too many pages are being read; try again", RetryAfter: 500}
	}
}
