package admin

import (
	"context"
	"os"

	"github.com/barrage-im/barrage/federation/region"
)

// versionsPage serves what the regions run.
type versionsPage struct {
	cluster   Cluster
	wavesFile string // read for each request, because it changes without a restart
}

type versionList struct {
	Regions      []region.Versions `json:"regions" doc:"in the order of their waves"`
	Problem      string            `json:"problem,omitempty" doc:"why this is only the last known state"`
	WavesProblem string            `json:"waves_problem,omitempty" doc:"why the waves are not known"`
}

func (p versionsPage) list(ctx context.Context, _ *nothing) (*versionList, error) {
	activity := p.cluster.Activity(ctx)
	s := p.cluster.Latest()
	if activity == nil || s.View == nil {
		return nil, noStatus(s)
	}

	out := &versionList{}
	if s.Err != nil {
		out.Problem = s.Err.Error()
	}

	var waves []byte
	if p.wavesFile != "" {
		var err error
		if waves, err = os.ReadFile(p.wavesFile); err != nil {
			out.WavesProblem = err.Error() + "; check the federation process's key waves"
		}
	}
	out.Regions = s.View.Versions(s.Response.GetNodes(), activity.Edges, string(waves))
	return out, nil
}
