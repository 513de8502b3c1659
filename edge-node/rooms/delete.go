package rooms

import (
	"context"

	"github.com/barrage-im/barrage/edge-node/auth"
	"github.com/barrage-im/barrage/edge-node/overload"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rights"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// DeleteRoom deletes a room or a track.
func (b Backend) DeleteRoom(ctx context.Context, claims *auth.Claims, room, reason string) (*rpc.DeleteRoomResponse, *protocol.Error) {
	req := &rpc.DeleteRoomRequest{Room: room, Reason: reason, Actor: claims.User, Application: b.svc.application(claims)}
	if err := req.Check(); err != nil {
		return nil, err
	}
	if err := b.MayTry(claims, rights.DeleteRoom, room); err != nil {
		return nil, err
	}
	if err := b.svc.requireIfKnown(rpc.FeatureDeleteRoom); err != nil {
		return nil, err
	}
	if err := b.svc.rates.allowService(claims, overload.Moderation); err != nil {
		return nil, err
	}

	res, err := b.svc.core.DeleteRoom(ctx, req)
	if err != nil {
		return nil, protocol.Errorf(protocol.Timeout, "core did not respond, so the room may or may not be deleted; repeat the request")
	}
	if err := controlError(res); err != nil {
		return nil, err
	}

	b.svc.met.moderated.WithLabelValues(rpc.ActionDeleteRoom).Inc()
	return res, nil
}
