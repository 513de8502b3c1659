package service

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/httpapi/roomjson"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// ReadSettings reads a room's own settings. Here and below, a refusal of core is a *protocol.Error.
func ReadSettings(ctx context.Context, core rpc.OperatorClient, room string) (*roomjson.Settings, error) {
	if _, err := protocol.CanonicalRoom(room); err != nil {
		return nil, err
	}
	res, err := core.ReadSettings(ctx, &rpc.RoomRequest{Room: room})
	if err := readFailure(res.GetRefusal(), err); err != nil {
		return nil, err
	}
	return roomjson.SettingsOf(res.GetSettings().Whole(res.GetSlowModeMs())), nil
}

// Configure changes a room's settings as an operator, and returns all of them.
func Configure(ctx context.Context, core rpc.OperatorClient, change *wire.Configure) (*roomjson.Settings, error) {
	if _, err := protocol.CanonicalRoom(change.GetRoom()); err != nil {
		return nil, err
	}
	res, err := Moderate(ctx, core, &rpc.Moderate{Room: change.GetRoom(), Action: rpc.ActionConfigure, Configure: change})
	if err != nil {
		return nil, err
	}
	return roomjson.SettingsOf(res.GetSettings().Whole(res.GetSlowModeMs())), nil
}

// ReadReview reads a page of a room's review queue.
func ReadReview(ctx context.Context, core rpc.OperatorClient, req *rpc.RoomRequest) (*roomjson.ReviewPage, error) {
	if _, err := protocol.CanonicalRoom(req.GetRoom()); err != nil {
		return nil, err
	}
	if state := req.GetState(); state != "" && state != protocol.StateWaiting && state != protocol.StateDecided {
		return nil, protocol.Errorf(protocol.BadArgument, "state %.40q: use waiting or decided", state)
	}
	res, err := core.ReadReview(ctx, req)
	if err := readFailure(res.GetRefusal(), err); err != nil {
		return nil, err
	}
	page := roomjson.ReviewPageOf(res.GetPage())
	page.Room = req.GetRoom()
	return page, nil
}

func readFailure(refusal *rpc.Refusal, err error) error {
	switch {
	case status.Code(err) == codes.Unimplemented:
		return protocol.Errorf(protocol.Unsupported, "settings and review queues need level %d of the cluster: upgrade all core nodes, then see barrage core level", rpc.LevelSettings)
	case refusal != nil:
		return refusal.Err()
	}
	return err
}
