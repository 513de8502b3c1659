package admin

import (
	"context"

	"github.com/barrage-im/barrage/federation/service"
)

type capacityList struct {
	Regions []service.RegionCapacity `json:"regions"`
	Unknown []string                 `json:"unknown_regions,omitempty" doc:"predictors report for these regions, which the cluster does not have"`
	Problem string                   `json:"problem,omitempty" doc:"why this is only the last known state"`
}

func (a *API) capacity(ctx context.Context, _ *nothing) (*capacityList, error) {
	s := a.cluster.Latest()
	if s.View == nil {
		return nil, noStatus(s)
	}
	forecasts := a.forecasts(ctx)
	out := &capacityList{Regions: service.Capacity(s.View, forecasts), Unknown: service.StrayForecasts(s.View, forecasts)}
	if s.Err != nil {
		out.Problem = s.Err.Error()
	}
	return out, nil
}
