package admin

import (
	"context"
	"slices"

	"github.com/barrage-im/barrage/federation/view"
	"github.com/barrage-im/barrage/protocol/ops/rest"
	"github.com/barrage-im/barrage/protocol/rpc"
)

type placementList struct {
	Placements []view.Placement `json:"placements"`
}

func (a *API) listPlacements(ctx context.Context, _ *nothing) (*placementList, error) {
	st, err := a.status(ctx)
	if err != nil {
		return nil, err
	}
	return &placementList{view.Placements(st)}, nil
}

type changePlacementIn struct {
	Placement string  `path:"placement"`
	Home      *string `json:"home,omitempty" doc:"region where the leaders should be; empty: any region"`
}

func (a *API) changePlacement(ctx context.Context, in *changePlacementIn) (*placementList, error) {
	if in.Home == nil {
		return nil, rest.Invalid("set home to a region, or to an empty string")
	}
	if err := failure(a.core.SetPlacement(ctx, &rpc.ChangePlacement{Name: in.Placement, Home: in.Home})); err != nil {
		return nil, err
	}
	a.await(ctx, rpc.Hearsay, func(st *rpc.ClusterStatusResponse) bool {
		return slices.ContainsFunc(st.GetState().GetPlacements(), func(p *rpc.Placement) bool { return p.GetName() == in.Placement && p.GetHome() == *in.Home })
	})
	return a.listPlacements(ctx, nil)
}
