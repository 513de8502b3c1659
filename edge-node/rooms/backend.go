package rooms

import (
	"context"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/edge-node/auth"
	"github.com/barrage-im/barrage/edge-node/hub"
	"github.com/barrage-im/barrage/edge-node/overload"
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
type request struct {
	claims   *auth.Claims
	settings *hub.Settings // of the room that it is about, if they were read for it
}

func (r request) Claims() *auth.Claims   { return r.claims }
func (request) RoomOfFeed(string) string { return "" }
func (request) InRoom(string) bool       { return false }

// requestIn returns the request of a user who may be a moderator by a room's settings. It reads them if the token alone
// does not allow moderate, and this edge does not follow the room.
func (b Backend) requestIn(ctx context.Context, claims *auth.Claims, room string) request {
	r := request{claims: claims}
	if _, followed := b.svc.settings.current(room); followed || claims.May(token.Moderate, room) || !b.svc.reached(rpc.LevelSettings) {
		return r
	}
	if _, err := b.svc.Allowed(r, token.Join, room); err == nil && b.svc.rates.allowCall(r, overload.Chat) == nil {
		res, _ := b.svc.core.ReadSettings(ctx, &rpc.RoomRequest{Room: room}) // without them the user is no moderator
		r.settings = hub.NewSettings(res.GetSettings())
	}
	return r
}

// Configure changes or reads a room's settings.
func (b Backend) Configure(ctx context.Context, claims *auth.Claims, in *wire.Configure) (*wire.Configured, *protocol.Error) {
	return Prepared(b.svc.Configure(b.requestIn(ctx, claims, in.GetRoom()), in))(ctx)
}

// Review returns a page of a room's review queue.
func (b Backend) Review(ctx context.Context, claims *auth.Claims, in *wire.Review) (*wire.ReviewPage, *protocol.Error) {
	return Prepared(b.svc.Review(b.requestIn(ctx, claims, in.GetRoom()), in))(ctx)
}

// Sanctions returns a page of a room's mutes and bans.
func (b Backend) Sanctions(ctx context.Context, claims *auth.Claims, in *wire.Sanctions) (*wire.SanctionsPage, *protocol.Error) {
	return Prepared(b.svc.Sanctions(b.requestIn(ctx, claims, in.GetRoom()), in))(ctx)
}

// outFor is how long a user who was taken out of a room cannot come back. Every edge is
// notified within that time, unless it has no connection to core.
const outFor = 10 * time.Second

// History returns a page of a room's messages.
func (b Backend) History(ctx context.Context, claims *auth.Claims, h *wire.History) (*wire.Messages, *protocol.Error) {
	read, err := b.svc.History(request{claims: claims}, h)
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
	return Prepared(b.svc.Members(request{claims: claims}, m))(ctx)
}

// LookAtRooms returns the heads and the numbers of members of rooms, in the order of names.
// A room that the user may not look at has a code.
func (b Backend) LookAtRooms(ctx context.Context, claims *auth.Claims, names []string) ([]*rpc.RoomGlance, *protocol.Error) {
	list := make([]*rpc.RoomGlance, len(names))
	var at []int // indexes in list of the rooms to fetch from core
	req := &rpc.LookAtRoomsRequest{}
	for i, name := range names {
		_, err := b.svc.Allowed(request{claims: claims}, token.Members, name)
		if err == nil {
			err = b.svc.awaitAdmission(ctx, request{claims: claims}, name)
		}
		if err != nil {
			list[i] = &rpc.RoomGlance{Code: uint32(err.Code)}
			continue
		}
		req.Rooms, at = append(req.Rooms, name), append(at, i)
	}
	read, err := limited(b.svc, request{claims: claims}, "", func(ctx context.Context) ([]*rpc.RoomGlance, *protocol.Error) {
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

// Moderate carries out a moderator's command.
func (b Backend) Moderate(ctx context.Context, claims *auth.Claims, m *wire.Moderate) (*wire.Moderated, *protocol.Error) {
	r := b.requestIn(ctx, claims, m.GetRoom())
	command, err := b.svc.Moderate(r, m)
	if err != nil {
		return nil, err
	}
	if action := m.GetAction(); action == protocol.Mute || action == protocol.Ban || action == protocol.Purge {
		if err := checkTarget(claims, m.GetUser()); err != nil {
			return nil, err
		}
	}
	if command.Waits() {
		return Prepared(b.svc.Call(r, command))(ctx)
	}
	return b.send(ctx, claims, command)
}

// checkTarget refuses a user id of a confined back end that lacks the prefix, because the command would miss its user.
// Guests have no prefix.
func checkTarget(claims *auth.Claims, user string) *protocol.Error {
	if claims.Reaches(user) || strings.HasPrefix(user, auth.GuestPrefix) {
		return nil
	}
	return outsidePrefix(claims, "users")
}

// TakeOut removes a user from a room, on all edges. The user may come back after outFor. The
// reply has no end if the user is banned.
func (b Backend) TakeOut(ctx context.Context, claims *auth.Claims, room, user, reason string) (*wire.Moderated, *protocol.Error) {
	if _, err := b.svc.Allowed(request{claims: claims}, token.Manage, room); err != nil {
		return nil, err
	}
	if err := checkTarget(claims, user); err != nil {
		return nil, err
	}
	defer b.svc.admission.Invalidate(user, room)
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
	rank = roleIn(&auth.Claims{User: user}, b.svc.policies.of(room), nil, room).Rank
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

// send sends a moderator's command to core and waits for the response.
func (b Backend) send(ctx context.Context, claims *auth.Claims, command *Command) (*wire.Moderated, *protocol.Error) {
	if err := b.svc.rates.allowCall(request{claims: claims}, overload.Moderation); err != nil {
		return nil, err
	}
	if err := b.svc.awaitAdmission(ctx, request{claims: claims}, ""); err != nil {
		return nil, err
	}
	return command.await(ctx)
}

// Allowed checks whether a user may call an operation on a room. The operations themselves
// check again, with the user's rank.
func (b Backend) Allowed(claims *auth.Claims, verb, room string) *protocol.Error {
	_, err := b.svc.Allowed(request{claims: claims}, verb, room)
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
	if !claims.May(token.Manage, claims.Prefix+anyRoom) {
		return protocol.Errorf(protocol.Forbidden, "the token does not allow manage in all rooms; a user who is disconnected leaves all of them")
	}
	if err := protocol.CheckUser(d.User); err != nil {
		return protocol.Errorf(protocol.BadArgument, "%s", AsError(err).Message)
	}
	if !claims.Reaches(d.User) {
		return outsidePrefix(claims, "users")
	}
	if err := protocol.CheckReason(d.Reason); err != nil {
		return AsError(err)
	}
	if err := b.svc.rates.allowService(claims, overload.Moderation); err != nil {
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
