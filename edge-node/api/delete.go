package api

import (
	"context"

	"github.com/barrage-im/barrage/protocol/httpapi/roomjson"
)

func (a *API) deleteRoom(ctx context.Context, in *roomjson.DeleteRoom) (*roomjson.DeletedRoom, error) {
	res, err := a.backend.DeleteRoom(ctx, claimsOf(ctx), in.Room, in.Reason)
	if err != nil {
		return nil, err
	}
	return &roomjson.DeletedRoom{Room: in.Room, Found: res.GetFound(), Messages: res.GetMessages()}, nil
}
