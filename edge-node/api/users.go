package api

import (
	"context"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/httpapi/rest"
)

type banIn struct {
	User       string `path:"user" max:"user"`
	Rooms      string `json:"rooms,omitempty" doc:"a pattern; default: all rooms in which the token has manage"`
	DurationMS uint64 `json:"duration_ms,omitempty" max:"duration" doc:"0: until it is lifted"`
	Reason     string `json:"reason,omitempty" max:"reason" doc:"shown to the user"`
	KeepLonger bool   `json:"keep_longer,omitempty" doc:"if a longer one is in force, keep that. Otherwise the new one replaces it, even if it is shorter"`
}

type unbanIn struct {
	User  string `path:"user" max:"user"`
	Rooms string `query:"rooms" doc:"the pattern of the ban, if it had one"`
}

type userBan struct {
	User    string `json:"user"`
	Rooms   string `json:"rooms" doc:"the pattern"`
	UntilMS int64  `json:"until_ms,omitempty" doc:"when the ban ends"`
	Kept    bool   `json:"kept,omitempty" doc:"with keep_longer: an earlier, longer one stays in force, and until_ms is its end"`
}

func (a *API) banUser(ctx context.Context, in *banIn) (*userBan, error) {
	if in.KeepLonger {
		return a.sanctionUser(ctx, protocol.BanAtLeast, in)
	}
	return a.sanctionUser(ctx, protocol.Ban, in)
}

func (a *API) unbanUser(ctx context.Context, in *unbanIn) (*userBan, error) {
	return a.sanctionUser(ctx, protocol.Unban, &banIn{User: in.User, Rooms: in.Rooms})
}

func (a *API) sanctionUser(ctx context.Context, action string, in *banIn) (*userBan, error) {
	scope, err := a.backend.UserIn(claimsOf(ctx), in.User, in.Rooms)
	if err != nil {
		return nil, err
	}
	untilMS, kept, err := scope.Sanction(ctx, action, in.DurationMS, in.Reason)
	if err != nil {
		return nil, err
	}
	return &userBan{User: scope.User, Rooms: scope.Rooms, UntilMS: untilMS, Kept: kept}, nil
}

type eraseIn struct {
	User   string  `path:"user" max:"user"`
	Rooms  *string `json:"rooms,omitempty" doc:"a pattern; default: all rooms in which the token has manage"`
	Reason string  `json:"reason,omitempty" max:"reason" doc:"for the audit log"`
	Cursor string  `json:"cursor,omitempty" max:"room" doc:"cursor of the previous response"`
}

type erased struct {
	User   string   `json:"user"`
	Rooms  []string `json:"rooms" doc:"the rooms and moderation feeds that had messages of the user"`
	Cursor string   `json:"cursor,omitempty" doc:"the erasure is not complete: repeat the request with this cursor"`
}

func (a *API) eraseUser(ctx context.Context, in *eraseIn) (*erased, error) {
	pattern := ""
	if in.Rooms != nil {
		pattern = *in.Rooms
		if pattern == "" { // a caller's unset variable must not widen the erasure
			return nil, rest.Invalid("rooms is empty, so nothing was erased; to erase in all of your rooms, leave it out")
		}
	}

	scope, err := a.backend.UserIn(claimsOf(ctx), in.User, pattern)
	if err != nil {
		return nil, err
	}
	rooms, cursor, err := scope.Erase(ctx, in.Reason, in.Cursor)
	if err != nil {
		return nil, err
	}
	return &erased{in.User, append([]string{}, rooms...), cursor}, nil
}
