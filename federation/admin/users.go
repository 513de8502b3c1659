package admin

import (
	"context"
	"time"

	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/protocol/httpapi/rest"
	"github.com/barrage-im/barrage/protocol/rpc"
)

type disconnectIn struct {
	User     string `path:"user"`
	Reason   string `json:"reason,omitempty" doc:"shown to the user"`
	Revoke   bool   `json:"revoke,omitempty" doc:"refuse the tokens that the user has, for 24 hours"`
	BeforeMS int64  `json:"before_ms,omitempty" doc:"with revoke: refuse the tokens that were made before this time, in milliseconds since 1970, by the clock that they are signed by; absent: 30 seconds ago"`
}

type disconnected struct {
	User    string `json:"user"`
	Revoked bool   `json:"revoked,omitempty" doc:"the user needs a new token"`
	UntilMS int64  `json:"until_ms,omitempty" doc:"with revoke: the end of the revocation, in milliseconds since 1970; tokens that expire later then work again, unless you repeat the call"`
}

func (a *API) disconnect(ctx context.Context, in *disconnectIn) (*disconnected, error) {
	if err := rest.CheckMilliseconds("before_ms", in.BeforeMS); err != nil {
		return nil, err
	}

	out := &disconnected{User: in.User, Revoked: in.Revoke}
	if in.Revoke {
		out.UntilMS = time.Now().Add(rpc.RevokeFor).UnixMilli() // core starts to count later, so it lasts at least until then
	}

	d := service.Disconnection{User: in.User, Reason: in.Reason, Revoke: in.Revoke, BeforeMS: in.BeforeMS}
	if err := service.DisconnectUser(ctx, a.core, d); err != nil {
		return nil, err
	}
	return out, nil
}
