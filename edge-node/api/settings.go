package api

import (
	"context"

	"github.com/barrage-im/barrage/protocol/httpapi/roomjson"
	"github.com/barrage-im/barrage/protocol/wire"
)

type settingsIn struct {
	Room string `path:"room" max:"room"`
}

type configureIn struct {
	Room string `path:"room" max:"room"`
	roomjson.SettingsPatch
}

type configured struct {
	Room     string             `json:"room"`
	Settings *roomjson.Settings `json:"settings"`
}

func (a *API) settings(ctx context.Context, in *settingsIn) (*configured, error) {
	return a.sendConfigure(ctx, &wire.Configure{Room: in.Room})
}

func (a *API) configure(ctx context.Context, in *configureIn) (*configured, error) {
	change, err := in.Configure(in.Room)
	if err != nil {
		return nil, err
	}
	return a.sendConfigure(ctx, change)
}

func (a *API) sendConfigure(ctx context.Context, c *wire.Configure) (*configured, error) {
	done, err := a.backend.Configure(ctx, claimsOf(ctx), c)
	if err != nil {
		return nil, err
	}
	return &configured{done.GetRoom(), roomjson.SettingsOf(done.GetSettings())}, nil
}
