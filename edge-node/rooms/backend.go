package rooms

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

// A Backend has the calls of applications' servers, which have no connection. They do what the
// commands of the same names do for a client, but wait for the result.
type Backend struct{ svc *Service }

// Backend returns the calls for applications' servers.
func (s *Service) Backend() Backend { return Backend{s} }

// A request is a Caller without a connection.
type request struct{ claims *auth.Claims }

func (r request) Claims() *auth.Claims   { return r.claims }
func (request) RoomOfFeed(string) string { return "" }
func (request) InRoom(string) bool       { return false }

// outFor is how long a user who was taken out of a room cannot come back. Every edge is
// notified within that time, unless it has no connection to core.
const outFor = 10 * time.Second

// History returns a page of a room's messages.
func (b Backend) History(ctx context.Context, claims *auth.Claims, h *wire.History) (*wire.Messages, *protocol.Error) {
	read, err := b.svc.History(request{claims}, h)
	if err != nil {
		return nil, err
	}
	result, err := read(ctx)
	if err != nil {
		return nil, err
	}
	page, records := result.Reply, result.Records
	for len(records) > 0 {
		_, body, rest, ok := protocol.NextRecord(records)
		m := &wire.Message{}
		if !ok || proto.Unmarshal(body, m) != nil {
			return nil, DamagedPage()
		}
		page.Messages, records = append(page.Messages, m), rest
	}
	return page, nil
}

// Members returns a page of a room's members.
func (b Backend) Members(ctx context.Context, claims *auth.Claims, m *wire.Members) (*wire.MembersPage, *protocol.Error) {
	read, err := b.svc.Members(request{claims}, m)
	if err != nil {
		return nil, err
	}
	return read(ctx)
}

// LookAtRooms returns the heads and the numbers of members of rooms, in the order of names.
// A room that the user may not look at has a code.
func (b Backend) LookAtRooms(ctx context.Context, claims *auth.Claims, names []string) ([]*rpc.RoomGlance, *protocol.Error) {
	list := make([]*rpc.RoomGlance, len(names))
	var at []int // indexes in list of the rooms that core is asked for
	req := &rpc.LookAtRoomsRequest{}
	for i, name := range names {
		_, err := b.svc.Allowed(request{claims}, token.Members, name)
		if err == nil {
			err = b.svc.awaitAdmission(ctx, request{claims}, name)
		}
		if err != nil {
			list[i] = &rpc.RoomGlance{Code: uint32(err.Code)}
			continue
		}
		req.Rooms, at = append(req.Rooms, name), append(at, i)
	}
	read, err := limited(b.svc, request{claims}, "", func(ctx context.Context) ([]*rpc.RoomGlance, *protocol.Error) {
		if len(at) == 0 {
			return list, nil
		}
		res, failed := b.svc.core.LookAtRooms(ctx, req)
		if failed != nil || len(res.GetRooms()) != len(at) {
			return nil, AsError(failed)
		}
		for i, room := range res.GetRooms() {
			list[at[i]] = room
		}
		return list, nil
	})
	if err != nil {
		return nil, err
	}
	return read(ctx)
}

// Moderate carries out a moderator's command, except approve.
func (b Backend) Moderate(ctx context.Context, claims *auth.Claims, m *wire.Moderate) (*wire.Moderated, *protocol.Error) {
	command, err := b.svc.Moderate(request{claims}, m)
	if err != nil {
		return nil, err
	}
	if m.GetAction() == protocol.Approve {
		return nil, protocol.Errorf(protocol.BadArgument, "messages can only be approved over a connection, by a moderator who has read them")
	}
	return b.send(ctx, claims, command)
}

// TakeOut removes a user from a room, on all edges. The user may come back after outFor. The
// reply has no end if the user is banned.
func (b Backend) TakeOut(ctx context.Context, claims *auth.Claims, room, user, reason string) (*wire.Moderated, *protocol.Error) {
	if _, err := b.svc.Allowed(request{claims}, token.Manage, room); err != nil {
		return nil, err
	}
	defer b.svc.admission.Forget(user, room)
	m := &wire.Moderate{Room: room, Action: protocol.Ban, User: user, DurationMs: uint64(outFor.Milliseconds()), Reason: reason}
	rank := b.svc.rankOfBackEnd()
	command, err := b.svc.command(claims, rank, m)
	if err != nil {
		return nil, err
	}
	if rank == rpc.Rank_BACK_END {
		command.m.Action = rpc.ActionOut
		return b.send(ctx, claims, command)
	}
	// Below rpc.LevelBackEnd it is a short ban. That would replace a longer one, which has taken
	// the user out already.
	rank = roleIn(&auth.Claims{User: user}, b.svc.policies.of(room), room).Rank
	page, failed := b.svc.core.ListMembers(ctx, &rpc.MembersRequest{Room: room, Limit: 1, User: user, Rank: uint32(rank)})
	if failed != nil {
		return nil, AsError(failed)
	}
	switch code := protocol.Code(page.GetCode()); code {
	case protocol.OK:
	case protocol.Banned:
		return &wire.Moderated{Room: room, Action: protocol.Ban}, nil
	default:
		return nil, pageError(code, &rpc.HistoryPage{Epoch: page.GetEpoch()})
	}
	return b.send(ctx, claims, command)
}

// send sends a moderator's command to core and waits for the answer.
func (b Backend) send(ctx context.Context, claims *auth.Claims, command *Command) (*wire.Moderated, *protocol.Error) {
	if err := b.svc.rates.allowCall(request{claims}); err != nil {
		return nil, err
	}
	if err := b.svc.awaitAdmission(ctx, request{claims}, ""); err != nil {
		return nil, err
	}
	type outcome struct {
		reply *wire.Moderated
		err   *protocol.Error
	}
	answer := make(chan outcome, 1)
	if err := command.Send(func(reply *wire.Moderated, err *protocol.Error) { answer <- outcome{reply, err} }); err != nil {
		return nil, err
	}
	select {
	case o := <-answer:
		return o.reply, o.err
	case <-ctx.Done():
	case <-b.svc.ctx.Done():
	}
	return nil, moderateError(protocol.Timeout, nil)
}

// Allowed checks whether a user may call an operation on a room. The operations themselves
// check again, with the user's rank.
func (b Backend) Allowed(claims *auth.Claims, verb, room string) *protocol.Error {
	_, err := b.svc.Allowed(request{claims}, verb, room)
	return err
}

// anyRoom is not a valid room name: only the pattern * matches it.
const anyRoom = "\x00"

// A Disconnect is a request to end all connections of a user.
type Disconnect struct {
	User   string
	Reason string // shown to the user
	Revoke bool   // refuse the tokens that the user has
	// BeforeMS is the time before which the refused tokens were made, in Unix milliseconds
	// by the clock of their issuer; 0: now, less the leeway.
	BeforeMS int64
}

// Disconnect ends the connections of a user to all edges. The edges are notified within about a
// second after it returns.
func (b Backend) Disconnect(ctx context.Context, claims *auth.Claims, d *Disconnect) *protocol.Error {
	if !claims.May(token.Manage, anyRoom) {
		return protocol.Errorf(protocol.Forbidden, "the token does not allow manage in all rooms; a user who is disconnected leaves all of them")
	}
	if err := protocol.CheckUser(d.User); err != nil {
		return protocol.Errorf(protocol.BadArgument, "%s", AsError(err).Message)
	}
	if err := protocol.CheckReason(d.Reason); err != nil {
		return AsError(err)
	}
	if err := b.svc.rates.allowService(claims); err != nil {
		return err
	}
	res, err := b.svc.core.Disconnect(ctx, &rpc.DisconnectUser{
		User: d.User, Reason: d.Reason, Revoke: d.Revoke, BeforeMs: d.BeforeMS, LeewayMs: uint32(b.svc.leeway.Milliseconds()),
	})
	if err != nil {
		return AsError(err)
	}
	if code := protocol.Code(res.GetCode()); code != protocol.OK {
		refused := &protocol.Error{Code: code, Message: res.GetMessage()}
		if code.Temporary() {
			refused.RetryAfter = 1000
		}
		return refused
	}
	b.svc.log.Info("user disconnected from all edges", "user", d.User, "revoked", d.Revoke, "by", claims.User)
	return nil
}
