package controller

import (
	"context"
	"fmt"
	"sync"

	"github.com/barrage-im/barrage/fleet/gitops/observe"
	"github.com/barrage-im/barrage/fleet/gitops/render"
	"github.com/barrage-im/barrage/fleet/gitops/rollout"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
)

// A ClusterStatus is what a cluster should run, and what it runs.
type ClusterStatus struct {
	Region  string `json:"region"`
	Cluster string `json:"cluster"`
	Wave    int    `json:"wave"` // counts from 1
	Desired string `json:"desired"`
	observe.Status

	Unreachable []string `json:"unreachable,omitempty"` // errors of the region's endpoints
	Controller  *Report  `json:"controller,omitempty"`  // of the cluster that runs it
}

// Revision returns the revision that all parts have applied, or "several".
func (r *ClusterStatus) Revision() (revision string) {
	for i, p := range r.Parts {
		if i > 0 && p.Applied != revision {
			return "several"
		}
		revision = p.Applied
	}
	return revision
}

// IsReady reports whether a part is ready in its current generation.
func IsReady(p rollout.Part) bool { return p.Ready && p.Observed == p.Generation }

// ReadyParts counts the parts that are ready.
func (r *ClusterStatus) ReadyParts() (n int) {
	for _, p := range r.Parts {
		if IsReady(p) {
			n++
		}
	}
	return n
}

// AsDescribed reports whether every workload runs the described image.
func (r *ClusterStatus) AsDescribed() bool {
	for _, p := range r.Replicas {
		if p.Image != r.Desired {
			return false
		}
	}
	return true
}

// Unsettled reports whether a cluster differs from its fleet file or is not ready.
func (r *ClusterStatus) Unsettled() bool {
	hasProblem := !r.Known || r.SyncBlocked != "" || r.Conflict != "" || len(r.Unreachable) > 0
	allReady := len(r.Parts) > 0 && r.ReadyParts() == len(r.Parts)
	return hasProblem || !allReady || !r.AsDescribed()
}

// described returns a row for each cluster, without its status.
func described(f *spec.Fleet) (rows []ClusterStatus) {
	for i, w := range f.Waves {
		for _, name := range w.Regions {
			for _, c := range f.Region(name).Clusters {
				rows = append(rows, ClusterStatus{Region: name, Cluster: c.Name, Wave: i + 1, Desired: f.Version.Image + "@" + f.Version.Digest})
			}
		}
	}
	return rows
}

// ReadClusters reads all clusters at the same time.
func ReadClusters(ctx context.Context, f *spec.Fleet, kubeconfig string) []ClusterStatus {
	rows := described(f)
	var group sync.WaitGroup
	for i := range rows {
		r := &rows[i]
		group.Go(func() {
			cluster, err := OpenCluster(f, kubeconfig, r.Cluster)
			if err != nil {
				r.Why = err.Error()
				return
			}
			r.Status = cluster.Status(ctx)
		})
	}
	group.Wait()

	markDuplicates(rows)
	return rows
}

// OpenCluster connects to a cluster of the fleet file. Requests fail if its context leads
// to another cluster.
func OpenCluster(f *spec.Fleet, kubeconfig, name string) (*observe.Cluster, error) {
	region, c := f.Cluster(name)
	return observe.Open(kubeconfig, c.Context, observe.Place{
		Namespace: f.Namespace, Folder: render.Dir(region.Name, c.Name), FluxNamespace: c.Flux.Namespace, Source: c.Flux.Source(),
		Adapter: c.Autoscaler == spec.Adapter && f.Predictor.Mode != spec.Off,
	})
}

// markDuplicates marks clusters as unknown if their contexts lead to the same
// cluster. Where Flux has not applied anything yet, only the UID shows this.
func markDuplicates(rows []ClusterStatus) {
	indexByUID := map[string]int{}
	for i := range rows {
		uid := rows[i].UID
		if uid == "" {
			continue
		}

		other, seen := indexByUID[uid]
		if !seen {
			indexByUID[uid] = i
			continue
		}

		for _, r := range []*ClusterStatus{&rows[other], &rows[i]} {
			if r.Known && len(r.Parts) == 0 {
				r.Status = observe.Status{Foreign: true, Why: fmt.Sprintf("the contexts of %s and %s lead to the same cluster; correct the kubeconfig", rows[other].Cluster, rows[i].Cluster)}
			}
		}
	}
}
