package service

import (
	"cmp"
	"context"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/httpapi/roomjson"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Room is the state of a room and the failures that it survives.
type Room struct {
	Room            string    `json:"room"`
	Shard           uint32    `json:"shard"`
	Leader          string    `json:"leader,omitempty" doc:"core node that leads the shard"`
	Placement       string    `json:"placement,omitempty" doc:"that has the shard now"`
	Home            string    `json:"home,omitempty" doc:"of the placement; absent: any region"`
	Voters          uint32    `json:"voters,omitempty" doc:"of the shard; with one or two, it stops when any of them fails"`
	Epoch           string    `json:"epoch"`
	First           uint64    `json:"first" doc:"seq of the oldest retained message"`
	Head            uint64    `json:"head" doc:"seq of the newest message"`
	Members         uint64    `json:"members"`
	Bytes           uint64    `json:"bytes"`
	Created         time.Time `json:"created"`
	Active          time.Time `json:"active"`
	Survive         string    `json:"survive" doc:"what can fail without a lost message: region or zone. It is zone also with too few voters for that: see voters"`
	RecoveryPointMS uint64    `json:"recovery_point_ms" doc:"how much of the newest history the loss of a region would cost now"`
	RecoverySource  string    `json:"recovery_source,omitempty" doc:"what is left after the loss of a region: quorum, replica, backup or none"`
	RecoveryTimeMS  uint64    `json:"recovery_time_ms"`
	Policy          *Policy   `json:"policy,omitempty" doc:"the policy in force, including defaults"`
}

// OfRoom converts a core node's description of a room.
func OfRoom(r *rpc.RoomDetail) Room {
	v := Room{
		Room: r.GetRoom(), Shard: r.GetShard(), Leader: r.GetLeader(), Epoch: protocol.FormatEpoch(r.GetEpoch()),
		First: r.GetFirst(), Head: r.GetHead(), Members: r.GetMembers(), Bytes: r.GetBytes(),
		Created: time.UnixMilli(r.GetCreatedMs()).UTC(), Active: time.UnixMilli(r.GetActiveMs()).UTC(),
		Survive: r.GetSurvive(), RecoveryPointMS: r.GetRecoveryPointMs(), RecoveryTimeMS: r.GetRecoveryTimeMs(),
		Placement: r.GetPlacement(), Home: r.GetHome(), Voters: r.GetVoters(), RecoverySource: r.GetRecoverySource(),
	}
	if p := r.GetPolicy(); p != nil {
		v.Policy = OfPolicy(p)
	}
	return v
}

// Survives returns the loss that the room survives: region, zone or nothing.
func (r *Room) Survives() string { return rpc.SurvivesWith(r.Survive, int(r.Voters)) }

// RoomPage is a page of rooms.
type RoomPage struct {
	Rooms  []Room `json:"rooms"`
	Cursor string `json:"cursor,omitempty" doc:"there are more: pass this cursor to get them"`
}

// MemberPage is a page of a room's members.
type MemberPage struct {
	Members []Member `json:"members"`
	Total   uint64   `json:"total"`
	Cursor  string   `json:"cursor,omitempty" doc:"there are more: pass this cursor to get them"`
	Counted bool     `json:"counted,omitempty" doc:"the room has more members than its roster limit, so they are only counted"`
}

// Member is a user in a room.
type Member struct {
	User     string `json:"user"`
	Name     string `json:"name,omitempty"`
	Sessions uint32 `json:"sessions"`

	Profile *roomjson.Profile `json:"profile,omitempty"`
}

// ListRooms reads a page of the rooms that match a pattern.
func ListRooms(ctx context.Context, core rpc.OperatorClient, pattern, cursor string, limit uint32) (*RoomPage, error) {
	res, err := core.ListRooms(ctx, &rpc.ListRoomsRequest{Pattern: pattern, Cursor: cursor, Limit: limit})
	if err != nil {
		return nil, err
	}
	page := &RoomPage{Rooms: []Room{}, Cursor: res.GetCursor()}
	for _, r := range res.GetRooms() {
		page.Rooms = append(page.Rooms, OfRoom(r))
	}
	return page, nil
}

// ReadRoom reads one room.
func ReadRoom(ctx context.Context, core rpc.OperatorClient, room string) (*Room, error) {
	res, err := core.ShowRoom(ctx, &rpc.HeadRequest{Room: room})
	if err := cmp.Or(err, refusalError(res.GetCode(), "")); err != nil {
		return nil, err
	}
	return new(OfRoom(res)), nil
}

// ListMembers reads a page of a room's members.
func ListMembers(ctx context.Context, core rpc.OperatorClient, room, cursor string, limit uint32) (*MemberPage, error) {
	res, err := core.RoomMembers(ctx, &rpc.MembersRequest{Room: room, Cursor: cursor, Limit: limit})
	if err := cmp.Or(err, refusalError(res.GetCode(), "")); err != nil {
		return nil, err
	}
	page := &MemberPage{Members: []Member{}, Total: res.GetTotal(), Cursor: res.GetCursor(), Counted: res.GetCountsOnly()}
	for _, u := range res.GetUsers() {
		page.Members = append(page.Members, Member{u.GetUser(), u.GetName(), u.GetSessions(), ProfileOf(u.GetProfile())})
	}
	return page, nil
}

// A Deletion is the argument of DeleteRoom.
type Deletion struct {
	Room, Reason string
	// MustExist makes it an error if nothing is stored under the name. The command sets it to catch
	// typos. The admin API does not, so that a request can be repeated.
	MustExist bool
}

func (d Deletion) request() *rpc.DeleteRoomRequest {
	return &rpc.DeleteRoomRequest{Room: d.Room, Reason: d.Reason}
}

// Check validates the arguments, as DeleteRoom does.
func (d Deletion) Check() error {
	if err := d.request().Check(); err != nil {
		return &ops.UsageError{Err: err}
	}
	return nil
}

// DeleteRoom deletes a room or a track.
func DeleteRoom(ctx context.Context, core rpc.OperatorClient, d Deletion) (*roomjson.DeletedRoom, error) {
	if err := d.Check(); err != nil {
		return nil, err
	}
	res, err := core.DeleteRoom(ctx, d.request())
	if err := callError(res, err); err != nil {
		return nil, err
	}
	if d.MustExist && !res.GetFound() {
		return nil, protocol.Errorf(protocol.NotFound, "nothing is stored under the name %s; check it with barrage room list", d.Room)
	}
	return &roomjson.DeletedRoom{Room: d.Room, Found: res.GetFound(), Messages: res.GetMessages()}, nil
}
