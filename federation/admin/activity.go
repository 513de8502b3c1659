package admin

import (
	"context"

	"github.com/barrage-im/barrage/federation/region"
	problems "github.com/barrage-im/barrage/protocol/cluster/problem"
)

// problemsPage serves the list of problems.
type problemsPage struct{ cluster Cluster }

// list uses the status that is polled anyway, so open consoles add no load to core.
func (p problemsPage) list(ctx context.Context, _ *nothing) (*problems.Summary, error) {
	s := p.cluster.Latest()
	if s.Err != nil {
		s = p.cluster.Refresh(ctx)
	}
	if s.Err != nil {
		return nil, noStatus(s)
	}
	return new(problems.Summarize(s.Response, s.At)), nil
}

func (a *API) activity(ctx context.Context, _ *nothing) (*region.Activity, error) {
	figures := a.cluster.Activity(ctx)
	if figures == nil {
		return nil, noStatus(a.cluster.Latest())
	}
	return figures, nil
}
