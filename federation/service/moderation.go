package service

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"
	"unicode/utf8"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/action"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// sanctionsPage is the number of sanctions in one response of core: at most 1 MB.
const sanctionsPage = 2000

// ReadModeration reads all sanctions of a room after a cursor, page by page.
func ReadModeration(ctx context.Context, core rpc.OperatorClient, room, cursor string) (*Moderation, error) {
	all := &rpc.Moderation{}
	for {
		page, err := core.RoomModeration(ctx, &rpc.HeadRequest{Room: room, Cursor: cursor, Limit: sanctionsPage})
		if err != nil {
			return nil, err
		}
		all.Sanctions = append(all.Sanctions, page.GetSanctions()...)
		all.SlowModeMs = page.GetSlowModeMs()
		cursor = page.GetCursor()
		if cursor == "" {
			return new(OfModeration(room, all)), nil
		}
	}
}

// ReadModerationPage reads one page of a room's sanctions.
func ReadModerationPage(ctx context.Context, core rpc.OperatorClient, room, cursor string, limit uint32) (*Moderation, error) {
	page, err := core.RoomModeration(ctx, &rpc.HeadRequest{Room: room, Cursor: cursor, Limit: limit})
	if err != nil {
		return nil, err
	}
	return new(OfModeration(room, page)), nil
}

// LacksSanction reports whether a user is known to have no such sanction in a room.
func LacksSanction(ctx context.Context, core rpc.OperatorClient, room, user, kind string) bool {
	const pageSize = 1000
	// Sanctions are sorted by user, and a page begins after its cursor. So start at a prefix of the id, to skip most of them.
	_, lastRuneSize := utf8.DecodeLastRuneInString(user)
	cursor := user[:len(user)-lastRuneSize]
	for {
		page, err := core.RoomModeration(ctx, &rpc.HeadRequest{Room: room, Cursor: cursor, Limit: pageSize})
		if err != nil || slices.ContainsFunc(page.GetSanctions(), func(x *rpc.Sanction) bool { return x.GetUser() == user && x.GetAction() == kind }) {
			return false
		}
		cursor = page.GetCursor()
		if cursor == "" || cursor >= user {
			return true
		}
	}
}

// LacksUser reports whether a room is known to have no sign of a user. Moderation must not wait long for that, so it
// returns false if core is slow, or too old to tell.
func LacksUser(ctx context.Context, core rpc.OperatorClient, room, user string) bool {
	const timeout = 2 * time.Second
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	res, err := core.KnowsUser(ctx, &rpc.RoomRequest{Room: room, User: user})
	return err == nil && !res.GetKnown()
}

// SanctionEnd is rpc.SanctionEnd with a time, which is zero if there is no end.
func SanctionEnd(m *rpc.Moderate, res *rpc.Result) (until time.Time, kept bool) {
	untilMS, kept := rpc.SanctionEnd(m, res)
	if untilMS != 0 {
		until = time.UnixMilli(untilMS).UTC()
	}
	return until, kept
}

// Moderate carries out one of rpc.Actions, with the rank of an operator. If a review item was already decided, the error
// has the code protocol.Decided, and its Item shows the earlier decision.
//
// epoch is that of m.Seq, or empty.
func Moderate(ctx context.Context, core rpc.OperatorClient, m *rpc.Moderate, epoch string) (*rpc.Result, error) {
	var err error
	m.Epoch, err = protocol.ParseEpochOf(m.GetSeq(), epoch)
	if err = cmp.Or(checkModerate(m), err); err != nil {
		return nil, &ops.UsageError{Err: err}
	}
	return sendModerate(ctx, core, m)
}

func checkModerate(m *rpc.Moderate) error {
	isPattern := rpc.IsPattern(m.GetRoom())
	if _, err := protocol.CanonicalRoom(m.GetRoom()); err != nil && !isPattern {
		return err
	}

	definition, _ := rpc.ActionOf(m.GetAction())
	switch {
	case !definition.FromOperator():
		return protocol.Errorf(protocol.BadArgument, "the action must be %s", action.List("or", rpc.Action.FromOperator))
	case definition.Target == action.Item && (m.GetItem() == 0 || m.GetSeq() != 0):
		return protocol.Errorf(protocol.BadArgument, "%s needs the id of an item of the review queue, and takes no seq", definition.Name)
	}

	err := protocol.CheckModerateCommand(&wire.Moderate{
		Action: m.GetAction(), User: m.GetUser(), Seq: m.GetSeq(), DurationMs: m.GetDurationMs(), Reason: m.GetReason(), Purge: m.GetPurge(), Item: m.GetItem(),
	})
	if err == nil && (isPattern || protocol.IsFeed(m.GetRoom()) || definition.Name == protocol.Clear) {
		return rpc.CheckModerate(m)
	}
	return err
}

func sendModerate(ctx context.Context, core rpc.OperatorClient, m *rpc.Moderate) (*rpc.Result, error) {
	res, err := core.ModerateRoom(ctx, m)
	if err != nil {
		return nil, err
	}

	code := protocol.Code(res.GetResult().GetCode())
	if code == protocol.BadArgument && rpc.NeedsLeader(m.GetAction()) {
		// An older core node rejects these actions as unknown. Such a node also lacks
		// ReadSettings, so try that call in order to report the real cause.
		if _, err := core.ReadSettings(ctx, &rpc.RoomRequest{Room: m.GetRoom()}); status.Code(err) == codes.Unimplemented {
			return nil, readFailure(nil, err)
		}
	}
	// The action was checked here, so a core node that rejects it is too old to know it.
	switch definition, _ := rpc.ActionOf(m.GetAction()); {
	case code != protocol.BadArgument:
	case definition.VariantOf != "", definition.Name == protocol.Clear:
		return nil, rpc.ActionFeature(definition.Name).Refusal()
	case definition.Name == protocol.Mute && m.GetPurge():
		return nil, rpc.PurgeFeature(definition.Name).Refusal()
	}
	if code != protocol.OK {
		return nil, &protocol.Error{Code: code, Message: cmp.Or(res.GetMessage(), "core refused this: "+code.Name()), Item: res.GetResult().GetItem()}
	}
	return res.GetResult(), nil
}

// Moderation is a room's slow mode and its sanctions.
type Moderation struct {
	Room       string     `json:"room"`
	SlowModeMS uint32     `json:"slow_mode_ms" doc:"0: the value of the room's policy"`
	Sanctions  []Sanction `json:"sanctions"`
	Cursor     string     `json:"cursor,omitempty" doc:"there are more: pass this cursor to get them"`
}

// Sanction is a mute or a ban of a user in a room.
type Sanction struct {
	User   string     `json:"user"`
	Action string     `json:"action" enum:"sanction" doc:"mute or ban"`
	Until  *time.Time `json:"until,omitempty" doc:"absent: until it is lifted"`
	By     string     `json:"by"`
	Rank   string     `json:"rank" doc:"rank of the user who imposed it"`
	Reason string     `json:"reason,omitempty"`
	Rooms  string     `json:"rooms,omitempty" doc:"pattern of the rooms where it applies; absent: only this one"`
	Name   string     `json:"name,omitempty" doc:"the user's display name, if it was given with the sanction"`
}

// OfModeration converts a core node's moderation of a room.
func OfModeration(room string, m *rpc.Moderation) Moderation {
	v := Moderation{Room: room, SlowModeMS: m.GetSlowModeMs(), Sanctions: []Sanction{}, Cursor: m.GetCursor()}
	for _, s := range m.GetSanctions() {
		sanction := Sanction{User: s.GetUser(), Action: s.GetAction(), By: s.GetActor(), Rank: rankName(s.GetRank()), Reason: s.GetReason(), Rooms: s.GetRooms(), Name: s.GetName()}
		if s.GetUntilMs() != 0 {
			sanction.Until = new(time.UnixMilli(s.GetUntilMs()).UTC())
		}
		v.Sanctions = append(v.Sanctions, sanction)
	}
	return v
}

// NoteOn returns a remark on a moderation of a room that does not exist, or "". Such a
// moderation works, but the room's name may be mistyped.
func NoteOn(m *rpc.Moderate, res *rpc.Result) string {
	room := m.GetRoom()

	// An epoch or a review item in the result shows that the name is in use.
	if rpc.IsPattern(room) || res.GetEpoch() != 0 || res.GetItem() != nil {
		return ""
	}
	if m.GetAction() == protocol.Clear { // unlike the other actions, it has no effect on a later room
		return fmt.Sprintf("there is no room %s at the moment", room)
	}
	return fmt.Sprintf("there is no room %s at the moment; the change applies when it is created", room)
}

func rankName(rank uint32) string {
	names := map[rpc.Rank]string{
		rpc.Rank_MEMBER: protocol.RoleMember, rpc.Rank_MODERATOR: protocol.RoleModerator, rpc.Rank_OWNER: protocol.RoleOwner, rpc.Rank_OPERATOR: "operator",
		rpc.Rank_BACK_END: "back end",
	}
	return cmp.Or(names[rpc.Rank(rank)], fmt.Sprint("rank ", rank))
}
