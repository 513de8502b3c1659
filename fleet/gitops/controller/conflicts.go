package controller

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/barrage-im/barrage/fleet/gitops/observe"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
)

// CheckConflicts returns an error if the fleet file would harm what runs in a cluster. It
// calls unchecked for each query that gets no response from a cluster. That does not stop a
// rollout: a cluster is read again before its wave, and Flux never overwrites the APIService.
func CheckConflicts(ctx context.Context, f *spec.Fleet, kubeconfig string, unchecked func(cluster string, err error)) error {
	ctx, cancel := context.WithTimeout(ctx, observe.Timeout)
	defer cancel()

	rows := described(f)
	responses := make([][]error, len(rows))
	var group sync.WaitGroup
	for i := range rows {
		group.Go(func() {
			cluster, err := OpenCluster(f, kubeconfig, rows[i].Cluster)
			if err != nil {
				responses[i] = []error{err}
				return
			}
			responses[i] = []error{cluster.FluxConflict(ctx), cluster.MetricsConflict(ctx)}
		})
	}
	group.Wait()

	var found []error
	for i, r := range rows {
		for _, err := range responses[i] {
			if errors.As(err, new(*observe.Conflict)) {
				found = append(found, fmt.Errorf("%s: %w", r.Cluster, err))
			} else if err != nil {
				unchecked(r.Cluster, err)
			}
		}
	}
	if len(found) > 0 {
		return fmt.Errorf("nothing was rolled out: %w", errors.Join(found...))
	}
	return nil
}
