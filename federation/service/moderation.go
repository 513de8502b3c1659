package service

import (
	"cmp"
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/action"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// sanctionsPage is the number of sanctions in one answer of core: at most 1 MB.
const sanctionsPage = 2000

// ReadModeration reads all sanctions of a room after a cursor, page by page.
func ReadModeration(ctx context.Context, core rpc.OperatorClient, room, cursor string) (*Moderation, error) {
	all := &rpc.Moderation{}
	for {
		page, err := core.RoomModeration(ctx, &rpc.HeadRequest{Room: room, Cursor: cursor, Limit: sanctionsPage})
		if err != nil {
			return nil, err
		}
		all.Sanctions, all.SlowModeMs = append(all.Sanctions, page.GetSanctions()...), page.GetSlowModeMs()
		if cursor = page.GetCursor(); cursor == "" {
			return new(OfModeration(room, all)), nil
		}
	}
}

// CheckModerate checks an operator's action other than a change of settings.
func CheckModerate(m *rpc.Moderate) error {
	if _, err := protocol.CanonicalRoom(m.GetRoom()); err != nil && !rpc.IsPattern(m.GetRoom()) {
		return err
	}
	a, _ := rpc.ActionOf(m.GetAction())
	switch {
	case !a.FromOperator():
		return protocol.Errorf(protocol.BadArgument, "the action must be %s", action.List("or", rpc.Action.FromOperator))
	case a.Target == action.Item && (m.GetItem() == 0 || m.GetSeq() != 0):
		return protocol.Errorf(protocol.BadArgument, "%s needs the id of an item of the review queue, and takes no seq", a.Name)
	}
	return protocol.CheckModerateCommand(&wire.Moderate{
		Action: m.GetAction(), User: m.GetUser(), Seq: m.GetSeq(), DurationMs: m.GetDurationMs(), Reason: m.GetReason(), Purge: m.GetPurge(), Item: m.GetItem(),
	})
}

// Moderate sends one action, with the rank of an operator. The refusal protocol.Decided has the item.
func Moderate(ctx context.Context, core rpc.OperatorClient, m *rpc.Moderate) (*rpc.Result, error) {
	res, err := core.ModerateRoom(ctx, m)
	if err != nil {
		return nil, err
	}
	code := protocol.Code(res.GetResult().GetCode())
	if code == protocol.BadArgument && rpc.NeedsLeader(m.GetAction()) { // an older node says that it knows no such action
		if _, err := core.ReadSettings(ctx, &rpc.RoomRequest{Room: m.GetRoom()}); status.Code(err) == codes.Unimplemented {
			return nil, readFailure(nil, err)
		}
	}
	if code != protocol.OK {
		return nil, &protocol.Error{Code: code, Message: cmp.Or(res.GetMessage(), "core refused this: "+code.Name()), Item: res.GetResult().GetItem()}
	}
	return res.GetResult(), nil
}
