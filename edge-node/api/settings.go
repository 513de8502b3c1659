package api

import (
	"context"
	"slices"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/httpapi/roomjson"
	"github.com/barrage-im/barrage/protocol/wire"
)

type settingsIn struct {
	Room string `path:"room" max:"room"`
}

type configureIn struct {
	Room string `path:"room" max:"room"`
	roomjson.SettingsPatch
	Locked []string `json:"locked,omitempty" doc:"accepted only as it was read, because only operators change locks"`
}

type configured struct {
	Room     string             `json:"room"`
	Settings *roomjson.Settings `json:"settings"`
}

func (a *API) settings(ctx context.Context, in *settingsIn) (*configured, error) {
	// A configure command without changes only reads the settings.
	return a.sendConfigure(ctx, &wire.Configure{Room: in.Room})
}

func (a *API) configure(ctx context.Context, in *configureIn) (*configured, error) {
	change, err := in.Configure(in.Room)
	if err != nil {
		return nil, err
	}
	if in.Locked != nil {
		current, err := a.settings(ctx, &settingsIn{in.Room})
		if err != nil {
			return nil, err
		}
		if !slices.Equal(in.Locked, current.Settings.Locked) {
			return nil, protocol.Errorf(protocol.Forbidden, "only an operator can change the locks; leave locked out")
		}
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
