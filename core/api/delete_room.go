package api

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// deleteStepTimeout bounds each of the three steps of a deletion, so that all fit into call.Timeout.
const deleteStepTimeout = 3 * time.Second

// DeleteRoom deletes a room for an operator.
func (o operatorService) DeleteRoom(ctx context.Context, req *rpc.DeleteRoomRequest) (*rpc.DeleteRoomResponse, error) {
	return roomDeleter{o.s, req, call.ActorName(ctx), rpc.Rank_OPERATOR}.respond(ctx), nil
}

// DeleteRoom deletes a room for a back end.
func (c coreService) DeleteRoom(ctx context.Context, req *rpc.DeleteRoomRequest) (*rpc.DeleteRoomResponse, error) {
	return roomDeleter{c.s, req, req.GetActor(), rpc.Rank_BACK_END}.respond(ctx), nil
}

// A roomDeleter handles one request to delete a room.
type roomDeleter struct {
	s     *Server
	req   *rpc.DeleteRoomRequest
	actor string
	rank  rpc.Rank
}

func (d roomDeleter) respond(ctx context.Context) *rpc.DeleteRoomResponse {
	deletion, err := d.run(context.WithoutCancel(ctx)) // a caller that disconnects must not leave a deletion unrecorded
	if err != nil {
		return &rpc.DeleteRoomResponse{Code: uint32(err.Code), Message: err.Message}
	}
	return &rpc.DeleteRoomResponse{Found: deletion.GetFound() || deletion.GetFeed().GetFound(), Messages: deletion.GetMessages()}
}

// run deletes the room, then its moderation feed, and then records the deletion in control, so that a restore repeats it.
// The record comes last because it needs the shards' times, and because a restore must not repeat a rejected deletion.
// The deletion of a room that does not exist is recorded too, because a backup may still have that room.
func (d roomDeleter) run(ctx context.Context) (*rpc.RoomDeletion, *protocol.Error) {
	if err := d.req.Check(); err != nil {
		return nil, err
	}
	if err := rpc.FeatureDeleteRoom.Require(d.s.shards.Control().Level()); err != nil {
		return nil, err
	}

	deletion, err := d.deleteInShard(ctx, d.req.GetRoom())
	if err != nil {
		return nil, err
	}

	// The room is already gone, so its deletion is recorded even if this fails. The error is checked afterwards.
	deletion.Feed, err = d.deleteInShard(ctx, protocol.FeedRoom(d.req.GetRoom()))

	ctx, cancel := context.WithTimeout(ctx, deleteStepTimeout)
	defer cancel()
	res := d.s.control.Change(ctx, &rpc.ControlCommand{Actor: call.Actor(ctx), Op: &rpc.ControlCommand_RoomDeletion{RoomDeletion: deletion}})
	switch {
	case res.Err() != nil:
		return nil, protocol.Errorf(protocol.Unavailable, "the room is deleted, but that may not be recorded for restores (%s); repeat the request", res.GetMessage())
	case err != nil:
		return nil, protocol.Errorf(protocol.Unavailable, "the room is deleted, but its moderation feed may remain (%s); repeat the request", err.Message)
	}
	return deletion, nil
}

func (d roomDeleter) deleteInShard(ctx context.Context, name string) (*rpc.RoomDeletion, *protocol.Error) {
	ctx, cancel := context.WithTimeout(ctx, deleteStepTimeout)
	defer cancel()
	res := d.s.callLeader(ctx, &rpc.Moderate{
		Room: name, Action: rpc.ActionDeleteRoom, Actor: d.actor, Rank: uint32(d.rank), Reason: d.req.GetReason(), Application: d.req.GetApplication(),
		DeadlineMs: d.s.cfg.Clock.Day().Add(deleteStepTimeout).UnixMilli(), // a delayed command must not delete newer messages
	})

	switch code := protocol.Code(res.GetResult().GetCode()); code {
	case protocol.OK:
		return proto.CloneOf(res.GetResult().GetDeletion()), nil
	case protocol.Expired, protocol.Overloaded, protocol.BadArgument:
		// Here BadArgument means that the shard has not reached the cluster's level yet, which it soon will.
		return nil, protocol.Errorf(protocol.Unavailable, "the room's shard cannot delete it at the moment; try again")
	default:
		return nil, &protocol.Error{Code: code, Message: res.GetMessage()}
	}
}
