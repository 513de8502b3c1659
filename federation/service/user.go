package service

import (
	"context"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// An Erasure is the argument of EraseUser.
type Erasure struct {
	User, Reason string
	Rooms        string // a pattern; empty: all rooms
	Cursor       string // of the previous page
}

// Check validates the arguments, as EraseUser does.
func (e Erasure) Check() error {
	if err := protocol.CheckModerate(protocol.Purge, e.User, 0, 0, e.Reason); err != nil {
		return &ops.UsageError{Err: err}
	}
	return nil
}

// Erased is the outcome of an erasure in one page of rooms.
type Erased struct {
	Rooms    []string `json:"rooms" doc:"rooms where the user had written something"`
	Searched uint64   `json:"searched" doc:"number of rooms that were searched"`
	Cursor   string   `json:"cursor,omitempty" doc:"there are more rooms: send the request again with this cursor"`
	Note     string   `json:"note,omitempty" doc:"what could not be erased, and why"`
}

// EraseUser purges what a user has written in one page of rooms. After an error, the result has
// the rooms that are known to be done.
func EraseUser(ctx context.Context, core rpc.OperatorClient, e Erasure) (Erased, error) {
	if err := e.Check(); err != nil {
		return Erased{}, err
	}
	res, err := core.EraseUser(ctx, &rpc.EraseUserRequest{User: e.User, Rooms: e.Rooms, Reason: e.Reason, Cursor: e.Cursor})
	page := Erased{Rooms: append([]string{}, res.GetRooms()...), Searched: res.GetSearched(), Cursor: res.GetCursor(), Note: res.GetMessage()}
	return page, callError(res, err)
}

// A Disconnection is the argument of DisconnectUser.
type Disconnection struct {
	User, Reason string
	Revoke       bool  // also refuse the user's tokens
	BeforeMS     int64 // with Revoke: those issued before this time; 0: Leeway ago, by core's clock
	Staff        bool  // with Revoke: also refuse the admin tokens and sessions of that name, up to now

	// Leeway is how far the clock of the token issuer may be behind. The tokens of that span stay valid.
	Leeway time.Duration
}

// Disconnected is the outcome of DisconnectUser.
type Disconnected struct {
	User         string `json:"user"`
	Revoked      bool   `json:"revoked,omitempty" doc:"the user needs a new token"`
	StaffRevoked bool   `json:"staff_revoked,omitempty" doc:"admin tokens, console links and sessions of that name are refused too"`
	UntilMS      int64  `json:"until_ms,omitempty" doc:"with revoke: the end of the revocation, in milliseconds since 1970; tokens that expire later then work again, unless you repeat the call"`
	Note         string `json:"note,omitempty" doc:"with revoke: why staff of that name were not signed out"`
}

// DisconnectUser ends a user's connections to all edges.
func DisconnectUser(ctx context.Context, core rpc.OperatorClient, d Disconnection) (*Disconnected, error) {
	if protocol.CheckUser(d.User) != nil {
		return nil, &ops.UsageError{Err: protocol.Errorf(protocol.BadArgument, "%.80q is not a user id, as in the claim sub of a token", d.User)}
	}

	// Core starts to count later, so a revocation lasts at least until then.
	until := time.Now().Add(rpc.RevokeFor)
	res, err := core.DropUser(ctx, &rpc.DisconnectUser{
		User: d.User, Reason: d.Reason, Revoke: d.Revoke, BeforeMs: d.BeforeMS, LeewayMs: uint32(d.Leeway.Milliseconds()),
		Staff: d.Revoke && d.Staff,
	})
	if err := callError(res, err); err != nil {
		return nil, err
	}
	if !d.Revoke {
		return &Disconnected{User: d.User}, nil
	}

	out := &Disconnected{User: d.User, Revoked: true, StaffRevoked: res.GetStaffRevoked(), UntilMS: until.UnixMilli()}
	switch {
	case !d.Staff:
		out.Note = "staff of that name were not signed out, because that requires the role admin"
	case !out.StaffRevoked:
		out.Note = "staff of that name were not signed out, because the cluster's upgrade is not complete; see barrage core level, and repeat this afterwards"
	}
	return out, nil
}
