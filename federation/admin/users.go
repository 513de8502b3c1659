package admin

import (
	"context"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/httpapi/rest"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// issuerLeeway is how far the clock of the token issuer may be behind. It is the default
// of the edges' auth.leeway.
const issuerLeeway = 30 * time.Second

type disconnectIn struct {
	User     string `path:"user"`
	Reason   string `json:"reason,omitempty" doc:"shown to the user"`
	Revoke   bool   `json:"revoke,omitempty" doc:"refuse the tokens that the user has, for 24 hours"`
	BeforeMS int64  `json:"before_ms,omitempty" doc:"with revoke: refuse the tokens that were made before this time, in milliseconds since 1970, by the clock that they are signed by; absent: 30 seconds ago"`
}

type disconnected struct {
	User    string `json:"user"`
	Revoked bool   `json:"revoked,omitempty" doc:"the user needs a new token"`
}

func (a *API) disconnect(ctx context.Context, in *disconnectIn) (*disconnected, error) {
	if err := rest.CheckMilliseconds("before_ms", in.BeforeMS); err != nil {
		return nil, err
	}
	if protocol.CheckUser(in.User) != nil {
		return nil, protocol.Errorf(protocol.BadArgument, "%.80q is not a user id, as in the claim sub of a token", in.User)
	}
	res, err := a.core.DropUser(ctx, &rpc.DisconnectUser{
		User: in.User, Reason: in.Reason, Revoke: in.Revoke, BeforeMs: in.BeforeMS, LeewayMs: uint32(issuerLeeway.Milliseconds()),
	})
	if err := failure(res, err); err != nil {
		return nil, err
	}
	return &disconnected{in.User, in.Revoke}, nil
}
