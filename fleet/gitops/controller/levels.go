package controller

import (
	"context"
	"sync"

	"github.com/barrage-im/barrage/fleet/gitops/observe"
	"github.com/barrage-im/barrage/fleet/gitops/rollout"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
)

// levels queries the core nodes of all clusters for their levels. Nodes that do not
// respond are left out, because a new version that does not start must not prevent the
// rollback to the previous one.
func levels(ctx context.Context, f *spec.Fleet, kubeconfig string) (all rollout.Levels) {
	ctx, cancel := context.WithTimeout(ctx, observe.Timeout)
	defer cancel()

	var group sync.WaitGroup
	var mu sync.Mutex // guards all
	for _, r := range f.Regions {
		for _, c := range r.Clusters {
			group.Go(func() {
				cluster, err := OpenCluster(f, kubeconfig, c.Name)
				if err != nil {
					return
				}
				found := cluster.Levels(ctx, spec.OpsPort)

				mu.Lock()
				defer mu.Unlock()
				all = all.With(found)
			})
		}
	}
	group.Wait()
	return all
}
