package service

import (
	"cmp"
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/httpapi/rest"
	"github.com/barrage-im/barrage/protocol/httpapi/roomjson"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// ReadSettings reads a room's own settings.
func ReadSettings(ctx context.Context, core rpc.OperatorClient, room string) (*roomjson.Settings, error) {
	if err := checkRoom(room); err != nil {
		return nil, err
	}
	res, err := core.ReadSettings(ctx, &rpc.RoomRequest{Room: room})
	if err := readFailure(res.GetRefusal(), err); err != nil {
		return nil, err
	}
	return roomjson.SettingsOf(res.GetSettings().Whole(res.GetSlowModeMs())), nil
}

// A SettingsChange is the argument of Configure.
type SettingsChange struct {
	roomjson.SettingsPatch
	Locked rest.Patch[[]string] `json:"locked,omitempty" doc:"replaces the names of the settings that only operators can change; absent: a restriction is locked when you set it, and unlocked when you reset it"`
}

// Configure changes a room's settings as an operator, and returns all of them.
func Configure(ctx context.Context, core rpc.OperatorClient, room string, change SettingsChange) (*roomjson.Settings, error) {
	if err := checkRoom(room); err != nil {
		return nil, err
	}

	m := &rpc.Moderate{Room: room, Action: rpc.ActionConfigure}
	var err error
	m.Configure, err = change.Configure(room)
	if change.Locked.Given {
		m.Locks = &rpc.Locks{Settings: change.Locked.Value}
		if change.Empty() { // a change of only the locks is valid
			m.Configure = &wire.Configure{IfVersion: change.IfVersion}
			err = nil
		}
	}
	if err != nil {
		return nil, &ops.UsageError{Err: err}
	}

	if err := checkDurationLevel(ctx, core, m); err != nil {
		return nil, err
	}
	res, err := sendModerate(ctx, core, m)
	if err != nil {
		return nil, err
	}
	if len(change.Locked.Value) > 0 && len(res.GetSettings().GetSettings().GetLocked()) == 0 { // an older core node ignores them
		return nil, protocol.Errorf(protocol.Unsupported, "the settings were saved, but not locked, because %s", rpc.FeatureLocks.Refusal().Message)
	}
	return roomjson.SettingsOf(res.GetSettings().Whole(res.GetSlowModeMs())), nil
}

// checkDurationLevel keeps duration_ms away from older core nodes. They would store a change that newer replicas refuse.
func checkDurationLevel(ctx context.Context, core rpc.OperatorClient, m *rpc.Moderate) error {
	if !rpc.ChangesDuration(m) {
		return nil
	}
	st, err := core.ClusterStatus(ctx, &rpc.StatusRequest{})
	if err != nil {
		return err
	}
	if err := rpc.FeatureDuration.Require(st.GetState().GetLevel()); err != nil {
		return err
	}
	return nil
}

// ReadReview reads a page of a room's review queue. A limit of 0 or above protocol.MaxReviewPage
// means that maximum, whereas the edges' server API rejects a larger one.
func ReadReview(ctx context.Context, core rpc.OperatorClient, room, state, cursor string, limit uint32) (*roomjson.ReviewPage, error) {
	if err := checkRoom(room); err != nil {
		return nil, err
	}
	if state != "" && state != protocol.StateWaiting && state != protocol.StateDecided {
		return nil, protocol.Errorf(protocol.BadArgument, "state %.40q: use waiting or decided", state)
	}
	limit = min(cmp.Or(limit, protocol.MaxReviewPage), protocol.MaxReviewPage)
	res, err := core.ReadReview(ctx, &rpc.RoomRequest{Room: room, State: state, Cursor: cursor, Limit: limit})
	if err := readFailure(res.GetRefusal(), err); err != nil {
		return nil, err
	}
	page := roomjson.ReviewPageOf(res.GetPage())
	page.Room = room
	return page, nil
}

// readFailure returns the error or the refusal of a read. If the core node is too old to have the call, the error
// says that the cluster does not support room settings yet.
func readFailure(refusal *rpc.Refusal, err error) error {
	switch {
	case status.Code(err) == codes.Unimplemented:
		return rpc.FeatureSettings.Refusal()
	case refusal != nil:
		return refusal.Err()
	}
	return err
}
