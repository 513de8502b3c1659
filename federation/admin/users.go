package admin

import (
	"context"

	"github.com/barrage-im/barrage/federation/access"
	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/protocol/httpapi/rest"
	"github.com/barrage-im/barrage/protocol/token/verify"
)

type disconnectIn struct {
	User     string `path:"user"`
	Reason   string `json:"reason,omitempty" doc:"shown to the user"`
	Revoke   bool   `json:"revoke,omitempty" doc:"refuse the tokens that the user has, for 24 hours. If you have the role admin, this also signs out the staff member of that name"`
	BeforeMS int64  `json:"before_ms,omitempty" doc:"with revoke: refuse the chat tokens that were made before this time, in milliseconds since 1970, by the clock that they are signed by; absent: 30 seconds ago"`
}

func (a *API) disconnect(ctx context.Context, in *disconnectIn) (*service.Disconnected, error) {
	if err := rest.CheckMilliseconds("before_ms", in.BeforeMS); err != nil {
		return nil, err
	}

	// Lower roles sign out chat users, who may have the same name as an admin or a script.
	caller, _ := ctx.Value(callerKey{}).(*access.Caller)
	d := service.Disconnection{
		User: in.User, Reason: in.Reason, Revoke: in.Revoke, BeforeMS: in.BeforeMS, Staff: caller.Role == access.Admin, Leeway: verify.DefaultLeeway,
	}
	out, err := service.DisconnectUser(ctx, a.core, d)
	if err != nil {
		return nil, err
	}

	if out.StaffRevoked {
		a.revocations.Refresh(ctx, in.User)
	}
	return out, nil
}
