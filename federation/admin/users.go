package admin

import (
	"context"

	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/protocol/httpapi/rest"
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
}

func (a *API) disconnect(ctx context.Context, in *disconnectIn) (*disconnected, error) {
	if err := rest.CheckMilliseconds("before_ms", in.BeforeMS); err != nil {
		return nil, err
	}
	d := service.Disconnection{User: in.User, Reason: in.Reason, Revoke: in.Revoke, BeforeMS: in.BeforeMS}
	if err := service.DisconnectUser(ctx, a.core, d); err != nil {
		return nil, err
	}
	return &disconnected{in.User, in.Revoke}, nil
}
