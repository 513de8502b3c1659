package admin

import (
	"context"

	"github.com/barrage-im/barrage/federation/region"
)

func (a *API) activity(ctx context.Context, _ *nothing) (*region.Activity, error) {
	figures := a.cluster.Activity(ctx)
	if figures == nil {
		return nil, noStatus(a.cluster.Latest())
	}
	return figures, nil
}
