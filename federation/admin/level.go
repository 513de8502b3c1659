package admin

import (
	"context"

	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/protocol/cluster/survey"
	"github.com/barrage-im/barrage/protocol/rpc"
)

type clusterLevel struct {
	Level   uint32 `json:"level"`
	Pinned  bool   `json:"hold" doc:"an operator has pinned it"`
	Summary string `json:"summary" doc:"for people: why it is not a higher one"`
}

func (a *API) showLevel(ctx context.Context, _ *nothing) (*clusterLevel, error) {
	st, err := a.status(ctx)
	if err != nil {
		return nil, err
	}
	state := st.GetState()
	return &clusterLevel{rpc.AsLevel(state.GetLevel()), rpc.NewestDecision(state.GetNodes()).GetHold(), "level " + survey.Level(st)}, nil
}

type levelIn struct {
	Pinned bool   `json:"hold" doc:"true: pin the level; false: let it rise as soon as all processes support a higher one"`
	Reason string `json:"reason,omitempty" doc:"why, for people"`
}

func (a *API) decideLevel(ctx context.Context, in *levelIn) (*clusterLevel, error) {
	if err := service.PinLevel(ctx, a.core, in.Pinned, in.Reason); err != nil {
		return nil, err
	}
	return a.showLevel(ctx, nil)
}
