package admin

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/httpapi/rest"
	"github.com/barrage-im/barrage/protocol/httpapi/roomjson"
	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	defaultPage = 100
	maxPage     = 500 // most rooms, members or records in one answer
)

// page returns how many items to request.
func page(limit uint32) uint32 { return min(cmp.Or(limit, defaultPage), maxPage) }

type roomsIn struct {
	Pattern string `query:"pattern" doc:"pattern of room names; * matches any characters"`
	Cursor  string `query:"cursor" doc:"cursor of the previous page"`
	Limit   uint32 `query:"limit" doc:"100 unless given, 500 at most"`
}

type roomPage struct {
	Rooms  []service.Room `json:"rooms"`
	Cursor string         `json:"cursor,omitempty" doc:"there are more: pass this cursor to get them"`
}

func (a *API) listRooms(ctx context.Context, in *roomsIn) (*roomPage, error) {
	res, err := a.core.ListRooms(ctx, &rpc.ListRoomsRequest{Pattern: in.Pattern, Cursor: in.Cursor, Limit: page(in.Limit)})
	if err != nil {
		return nil, err
	}
	out := &roomPage{Rooms: []service.Room{}, Cursor: res.GetCursor()}
	for _, r := range res.GetRooms() {
		v := service.OfRoom(r)
		v.Policy = nil // it would make a page of rooms much longer
		out.Rooms = append(out.Rooms, v)
	}
	return out, nil
}

type roomIn struct {
	Room string `path:"room"`
}

func (a *API) showRoom(ctx context.Context, in *roomIn) (*service.Room, error) {
	res, err := a.core.ShowRoom(ctx, &rpc.HeadRequest{Room: in.Room})
	if err != nil {
		return nil, err
	}
	if err := roomRefusal(in.Room, res.GetCode()); err != nil {
		return nil, err
	}
	v := service.OfRoom(res)
	return &v, nil
}

// roomRefusal turns core's refusals to read a room into errors.
func roomRefusal(room string, code uint32) error {
	switch protocol.Code(code) { //nolint:exhaustive // the other codes need no explanation
	case protocol.NotFound:
		return notFound("there is no room %.200q now: a room is created when the first user joins", room)
	case protocol.Trimmed:
		return notFound("the room's history does not go back that far; see first of GET /v1/rooms/{room}")
	case protocol.Future:
		return notFound("the room has no such message yet; see head of GET /v1/rooms/{room}")
	case protocol.BadRoom:
		return rest.Invalid("%.200q cannot be a room's name", room)
	}
	return refused(code, "")
}

type membersIn struct {
	Room   string `path:"room"`
	Cursor string `query:"cursor" doc:"cursor of the previous page"`
	Limit  uint32 `query:"limit" doc:"100 unless given, 500 at most"`
}

type memberPage struct {
	Members []member `json:"members"`
	Total   uint64   `json:"total"`
	Cursor  string   `json:"cursor,omitempty" doc:"there are more: pass this cursor to get them"`
	Counted bool     `json:"counted,omitempty" doc:"the room has more members than its roster limit, so they are only counted"`
}

type member struct {
	User     string `json:"user"`
	Name     string `json:"name,omitempty"`
	Sessions uint32 `json:"sessions"`

	Profile *roomjson.Profile `json:"profile,omitempty"`
}

func (a *API) members(ctx context.Context, in *membersIn) (*memberPage, error) {
	res, err := a.core.RoomMembers(ctx, &rpc.MembersRequest{Room: in.Room, Cursor: in.Cursor, Limit: page(in.Limit)})
	if err != nil {
		return nil, err
	}
	if err := roomRefusal(in.Room, res.GetCode()); err != nil {
		return nil, err
	}
	out := &memberPage{Members: []member{}, Total: res.GetTotal(), Cursor: res.GetCursor(), Counted: res.GetCountsOnly()}
	for _, u := range res.GetUsers() {
		out.Members = append(out.Members, member{u.GetUser(), u.GetName(), u.GetSessions(), service.ProfileOf(u.GetProfile())})
	}
	return out, nil
}

type historyIn struct {
	Room   string `path:"room"`
	From   uint64 `query:"from" doc:"seq of the first message; absent: the newest messages"`
	TimeMS uint64 `query:"time_ms" doc:"in place of from: begin at this time, in Unix milliseconds"`
	Limit  uint32 `query:"limit" doc:"100 unless given, 500 at most"`
}

// historyPage gives the answer its name in the OpenAPI document.
type historyPage service.History

func (a *API) history(ctx context.Context, in *historyIn) (*historyPage, error) {
	if in.From != 0 && in.TimeMS != 0 {
		return nil, rest.Invalid("give either from or time_ms, not both")
	}
	history, err := service.ReadHistory(ctx, a.core, in.Room, in.From, in.TimeMS, page(in.Limit))
	if refusal, ok := errors.AsType[*protocol.Error](err); ok && refusal.Code != protocol.Corrupt {
		if refusal.Code == protocol.Unsupported {
			return nil, refused(uint32(refusal.Code), refusal.Message)
		}
		return nil, roomRefusal(in.Room, uint32(refusal.Code))
	}
	return (*historyPage)(history), err
}

type moderationIn struct {
	Room   string `path:"room"`
	Cursor string `query:"cursor" doc:"cursor of the previous page"`
	Limit  uint32 `query:"limit" doc:"500 at most; a page ends after all sanctions of its last user; absent: all sanctions"`
}

func (a *API) moderation(ctx context.Context, in *moderationIn) (*service.Moderation, error) {
	if in.Limit == 0 {
		return service.ReadModeration(ctx, a.core, in.Room, in.Cursor)
	}
	res, err := a.core.RoomModeration(ctx, &rpc.HeadRequest{Room: in.Room, Cursor: in.Cursor, Limit: page(in.Limit)})
	if err != nil {
		return nil, err
	}
	return new(service.OfModeration(in.Room, res)), nil
}

type moderateIn struct {
	Room       string `path:"room" doc:"with mute, unmute, ban and unban also a pattern, such as live:*, for all rooms that match it"`
	Action     string `json:"action" enum:"action" doc:"mute, unmute, ban, unban, retract, purge, slow, approve or deny"`
	User       string `json:"user,omitempty" doc:"user to mute, ban or purge"`
	Purge      bool   `json:"purge,omitempty" doc:"ban: also retract everything that the user has written in the room, as purge does"`
	Seq        uint64 `json:"seq,omitempty" doc:"seq of the message to retract"`
	Item       uint64 `json:"item,omitempty" doc:"approve, deny: id of an item of the review queue"`
	DurationMS uint64 `json:"duration_ms,omitempty" doc:"mute, ban: how long, 0: until it is lifted; slow: shortest time between two messages of a user, 0: the policy's value"`
	Reason     string `json:"reason,omitempty" doc:"shown to users"`
}

type moderated struct {
	Seq  uint64    `json:"seq,omitempty" doc:"seq of the retraction or purge, or of the approved message"`
	Time time.Time `json:"time"`
	Note string    `json:"note,omitempty" doc:"says that the room does not exist at the moment"`

	Item *roomjson.ReviewItem `json:"item,omitempty" doc:"approve, deny"`
}

func (a *API) moderate(ctx context.Context, in *moderateIn) (*moderated, error) {
	m := &rpc.Moderate{
		Room: in.Room, Action: in.Action, User: in.User, Seq: in.Seq, DurationMs: in.DurationMS, Reason: in.Reason, Purge: in.Purge, Item: in.Item,
	}
	if err := service.CheckModerate(m); err != nil {
		return nil, err
	}
	res, err := service.Moderate(ctx, a.core, m)
	if err != nil {
		return nil, err
	}
	return &moderated{res.GetSeq(), time.UnixMilli(res.GetTimeMs()).UTC(), service.NoteOn(in.Room, res), roomjson.ReviewItemOf(res.GetItem())}, nil
}
