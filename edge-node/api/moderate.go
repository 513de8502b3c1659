package api

import (
	"context"
	"time"

	"github.com/barrage-im/barrage/edge-node/rooms"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/action"
	"github.com/barrage-im/barrage/protocol/httpapi/rest"
	"github.com/barrage-im/barrage/protocol/httpapi/roomjson"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

type moderateIn struct {
	Room       string `path:"room" max:"room"`
	Action     string `json:"action" enum:"action" doc:"retract, purge, clear, mute, unmute, ban, unban, slow, approve, deny or report"`
	User       string `json:"user,omitempty" max:"user" doc:"user to mute or ban, or whose messages to purge"`
	Name       string `json:"name,omitempty" doc:"mute, ban: the user's display name, by which moderators find the sanction"`
	Purge      bool   `json:"purge,omitempty" doc:"mute, ban: also retract everything that the user has written in the room, as purge does"`
	Seq        uint64 `json:"seq,omitempty" doc:"seq of the message to retract or report; purge: optionally, the message that made the moderator act, which does not limit the purge"`
	Epoch      string `json:"epoch,omitempty" doc:"epoch of seq; refused with epoch_changed if the room has another one. Without it, a seq from before a restore can hit another message"`
	Item       uint64 `json:"item,omitempty" doc:"approve, deny: id of an item of the review queue"`
	DurationMS uint64 `json:"duration_ms,omitempty" max:"duration" doc:"mute, ban: how long, 0: until it is lifted; slow: shortest time between two messages of a user, 0: the policy's value"`
	Reason     string `json:"reason,omitempty" max:"reason" doc:"shown to users"`
	KeepLonger bool   `json:"keep_longer,omitempty" doc:"mute, ban: if a longer one is in force, keep that. Otherwise the new one replaces it, even if it is shorter"`
}

type moderated struct {
	Room    string               `json:"room"`
	Action  string               `json:"action" enum:"action"`
	Seq     uint64               `json:"seq,omitempty" doc:"seq of the retraction; approve, deny: of the item's message, if it is in the room"`
	UntilMS int64                `json:"until_ms,omitempty" doc:"when a mute or ban ends"`
	Kept    bool                 `json:"kept,omitempty" doc:"with keep_longer: an earlier, longer one stays in force, and until_ms is its end"`
	Item    *roomjson.ReviewItem `json:"item,omitempty"`
}

func (a *API) moderate(ctx context.Context, in *moderateIn) (*moderated, error) {
	name, invalid := action.KeepLonger(in.Action, in.KeepLonger)
	if invalid != nil {
		return nil, protocol.Errorf(protocol.BadArgument, "keep_longer: %v", invalid)
	}

	done, err := a.backend.Moderate(ctx, claimsOf(ctx), &wire.Moderate{
		Room: in.Room, Action: name, User: in.User, Name: in.Name, Seq: in.Seq, Epoch: in.Epoch, DurationMs: in.DurationMS, Reason: in.Reason, Purge: in.Purge, Item: in.Item,
	})
	if err != nil {
		refusal := refusalOf(err)
		outcomeUnknown := err.Code == protocol.Timeout || err.Code == protocol.Unavailable
		if outcomeUnknown && name == protocol.Clear {
			refusal.Hint = "the room may have been cleared: read the room before you repeat the request"
		}
		return nil, refusal
	}

	definition, _ := action.Lookup(done.GetAction())
	return &moderated{done.GetRoom(), definition.Plain(), done.GetSeq(), done.GetUntilMs(), done.GetKept(), roomjson.ReviewItemOf(done.GetItem())}, nil
}

type takeOutIn struct {
	Room   string `path:"room" max:"room"`
	User   string `path:"user" max:"user"`
	Reason string `query:"reason" max:"reason" doc:"shown to the user"`
}

type takenOut struct {
	Room    string `json:"room"`
	User    string `json:"user"`
	UntilMS int64  `json:"until_ms,omitempty" doc:"when the user may come back; absent: a ban was in force already"`
}

func (a *API) takeOut(ctx context.Context, in *takeOutIn) (*takenOut, error) {
	done, err := a.backend.TakeOut(ctx, claimsOf(ctx), in.Room, in.User, in.Reason)
	if err != nil {
		return nil, err
	}
	return &takenOut{in.Room, in.User, done.GetUntilMs()}, nil
}

type disconnectIn struct {
	User     string `path:"user" max:"user"`
	Reason   string `json:"reason,omitempty" max:"reason" doc:"shown to the user"`
	Revoke   bool   `json:"revoke,omitempty" doc:"refuse the user's existing tokens for 24 hours"`
	BeforeMS int64  `json:"before_ms,omitempty" doc:"with revoke: refuse tokens issued before this time, in Unix milliseconds by the issuer's clock; default: now minus the edge's auth.leeway"`
}

type disconnected struct {
	User    string `json:"user"`
	Revoked bool   `json:"revoked,omitempty" doc:"the user needs a newly issued token"`
	UntilMS int64  `json:"until_ms,omitempty" doc:"with revoke: the end of the revocation, in Unix milliseconds; tokens that expire later then work again, unless you repeat the call"`
}

func (a *API) disconnect(ctx context.Context, in *disconnectIn) (*disconnected, error) {
	if err := rest.CheckMilliseconds("before_ms", in.BeforeMS); err != nil {
		return nil, err
	}

	out := &disconnected{User: in.User, Revoked: in.Revoke}
	if in.Revoke {
		out.UntilMS = time.Now().Add(rpc.RevokeFor).UnixMilli() // core starts to count later, so it lasts at least until then
	}

	err := a.backend.Disconnect(ctx, claimsOf(ctx), &rooms.Disconnect{User: in.User, Reason: in.Reason, Revoke: in.Revoke, BeforeMS: in.BeforeMS})
	if err != nil {
		return nil, err
	}
	return out, nil
}
