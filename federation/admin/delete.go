package admin

import (
	"context"

	"github.com/barrage-im/barrage/protocol/httpapi/roomjson"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func (a *API) deleteRoom(ctx context.Context, in *roomjson.DeleteRoom) (*roomjson.DeletedRoom, error) {
	req := &rpc.DeleteRoomRequest{Room: in.Room, Reason: in.Reason}
	if err := req.Check(); err != nil {
		return nil, err
	}
	res, err := a.core.DeleteRoom(ctx, req)
	if err := failure(res, err); err != nil {
		return nil, err
	}
	return &roomjson.DeletedRoom{Room: in.Room, Found: res.GetFound(), Messages: res.GetMessages()}, nil
}
