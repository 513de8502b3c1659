package rooms

import (
	"context"

	"github.com/barrage-im/barrage/edge-node/auth"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rights"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Track reports whether a track is public by the current policies. It refuses a room that is not a track.
func (b Backend) Track(room string) (public bool, _ *protocol.Error) {
	if _, err := protocol.CanonicalRoom(room); err != nil {
		return false, AsError(err)
	}
	if b.svc.core.State() == nil {
		return false, AsError(nil) // the generic Unavailable error: the policies are not known yet
	}

	policy := b.svc.policies.table().Of(room)
	if !rpc.IsTrack(policy, room) {
		return false, protocol.Errorf(protocol.BadArgument, "this room is not a track; check its name, or set track to on or public in its policy")
	}
	return policy.GetTrack() == rpc.TrackPublic, nil
}

// MayReadTrack returns why a user cannot read a track's comments, or nil. It asks core whether the user is banned, and
// counts against the same rate limit as a page of history.
func (b Backend) MayReadTrack(ctx context.Context, claims *auth.Claims, room string) *protocol.Error {
	// The range is empty, so only the checks have an effect.
	_, err := b.readTrackAs(ctx, claims, &rpc.TrackRequest{Room: room, FromMs: 1, ToMs: 1})
	return err
}

// ReadOwnComments reads a user's comments, including the shadowed ones. It makes the checks of MayReadTrack.
func (b Backend) ReadOwnComments(ctx context.Context, claims *auth.Claims, req *rpc.TrackRequest) (*rpc.TrackPage, *protocol.Error) {
	if err := b.svc.require(rpc.FeatureOwnComments); err != nil {
		return nil, err
	}
	req.Own = true
	return b.readTrackAs(ctx, claims, req)
}

func (b Backend) readTrackAs(ctx context.Context, claims *auth.Claims, req *rpc.TrackRequest) (*rpc.TrackPage, *protocol.Error) {
	call, err := b.svc.begin(ctx, request{claims}, rights.History, req.GetRoom())
	if err != nil {
		return nil, err
	}
	defer call.end()

	req.User, req.Rank = claims.User, uint32(call.standing().Immunity)
	return b.ReadTrack(ctx, req)
}

// ReadTrack reads comments from core. The caller checks rights and limits.
func (b Backend) ReadTrack(ctx context.Context, req *rpc.TrackRequest) (*rpc.TrackPage, *protocol.Error) {
	page, err := b.svc.core.ReadTrack(ctx, req)
	switch code := protocol.Code(page.GetCode()); {
	case err != nil:
		return nil, AsError(err)
	case page.GetBan() != nil:
		return nil, b.svc.sanctionRefusal(req.GetRoom(), page.GetBan())
	case code == protocol.BadArgument:
		return nil, protocol.Errorf(code, "the answer would have more than %d counts; raise step_ms, or ask for a shorter part of the video", protocol.MaxCounts)
	case code != protocol.OK:
		return nil, pageError(code, nil)
	}
	return page, nil
}
