package cmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"text/tabwriter"
	"time"

	"github.com/barrage-im/barrage/fleet/gitops/observe"
	"github.com/barrage-im/barrage/fleet/gitops/render"
	"github.com/barrage-im/barrage/fleet/gitops/rollout"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/ops/human"
)

// A row is one cluster of a status.
type row struct {
	Region  string `json:"region"`
	Cluster string `json:"cluster"`
	Wave    int    `json:"wave"` // counts from 1
	Desired string `json:"desired"`
	observe.Status

	Unreachable []string `json:"unreachable,omitempty"` // errors of the region's endpoints
}

// applied returns the revision that all parts have applied, or "several".
func (r *row) applied() (revision string) {
	for i, p := range r.Parts {
		if i > 0 && p.Applied != revision {
			return "several"
		}
		revision = p.Applied
	}
	return revision
}

func ready(p rollout.Part) bool { return p.Ready && p.Observed == p.Generation }

// ready counts the parts that are ready.
func (r *row) ready() (n int) {
	for _, p := range r.Parts {
		if ready(p) {
			n++
		}
	}
	return n
}

// asDescribed reports whether every workload runs the described image.
func (r *row) asDescribed() bool {
	for _, p := range r.Replicas {
		if p.Image != r.Desired {
			return false
		}
	}
	return true
}

// unsettled reports whether a cluster differs from its fleet file or is not ready.
func (r *row) unsettled() bool {
	hasProblem := !r.Known || r.Held != "" || r.Conflict != "" || len(r.Unreachable) > 0
	allReady := len(r.Parts) > 0 && r.ready() == len(r.Parts)
	return hasProblem || !allReady || !r.asDescribed()
}

func anyUnsettled(rows []row) bool {
	return slices.ContainsFunc(rows, func(r row) bool { return r.unsettled() })
}

// waitInterval is the time between two checks with --wait.
const waitInterval = 2 * time.Second

type statusFlags struct {
	Kubeconfig string        `yaml:"kubeconfig" value:"FILE" help:"kubeconfig file with the contexts of the clusters; empty: the default one"`
	Wait       time.Duration `yaml:"wait" help:"how long to wait until everything is ready and as described"`

	SkipEndpoints bool `yaml:"skip_endpoints" help:"do not connect to the regions' endpoints, if this machine cannot reach them"`
}

// read reads the clusters, and tries the endpoints of those whose edges run behind a Service.
func (o *statusFlags) read(ctx context.Context, f *spec.Fleet) []row {
	rows := readClusters(ctx, f, o.Kubeconfig)

	var group sync.WaitGroup
	for i := range rows {
		r := &rows[i]
		if _, exists := r.Services["edge"]; o.SkipEndpoints || !exists || r.Replicas["edge"].Ready == 0 {
			continue
		}
		group.Go(func() {
			for _, endpoint := range f.Region(r.Region).Endpoints {
				if err := observe.Probe(ctx, endpoint); err != nil {
					r.Unreachable = append(r.Unreachable, err.Error())
				}
			}
		})
	}
	group.Wait()
	return rows
}

func status(ctx context.Context, c *cli.Call, o *statusFlags) error {
	f, err := read(c)
	if err != nil {
		return err
	}

	rows := o.read(ctx, f)
	deadline := time.Now().Add(o.Wait)
	for o.Wait > 0 && anyUnsettled(rows) && time.Now().Before(deadline) && ctx.Err() == nil {
		c.Progressf("waiting for %s", rows[slices.IndexFunc(rows, func(r row) bool { return r.unsettled() })].Cluster)
		select {
		case <-ctx.Done():
		case <-time.After(waitInterval):
		}
		rows = o.read(ctx, f)
	}

	if err := c.Print(rows, func(w io.Writer) error { return table(w, f, rows) }); err != nil {
		return err
	}

	unknown, unsettled := 0, 0
	for i := range rows {
		if !rows[i].Known {
			unknown++
		}
		if rows[i].unsettled() {
			unsettled++
		}
	}

	switch {
	case unknown > 0:
		return fmt.Errorf("%d of %d clusters are unknown", unknown, len(rows))
	case o.Wait > 0 && unsettled > 0:
		return fmt.Errorf("%d of %d clusters are not ready and as described after %s", unsettled, len(rows), human.Duration(o.Wait))
	}
	return nil
}

// described returns a row for each cluster, without its status.
func described(f *spec.Fleet) (rows []row) {
	for i, w := range f.Waves {
		for _, name := range w.Regions {
			for _, c := range f.Region(name).Clusters {
				rows = append(rows, row{Region: name, Cluster: c.Name, Wave: i + 1, Desired: f.Version.Image + "@" + f.Version.Digest})
			}
		}
	}
	return rows
}

// readClusters reads all clusters at the same time.
func readClusters(ctx context.Context, f *spec.Fleet, kubeconfig string) []row {
	rows := described(f)
	var group sync.WaitGroup
	for i := range rows {
		r := &rows[i]
		group.Go(func() {
			cluster, err := open(f, kubeconfig, r.Cluster)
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

// open connects to a cluster of the fleet file. Requests fail if its context leads
// to another cluster.
func open(f *spec.Fleet, kubeconfig, name string) (*observe.Cluster, error) {
	region, c := f.Cluster(name)
	return observe.Open(kubeconfig, c.Context, observe.Place{
		Namespace: f.Namespace, Folder: render.Dir(region.Name, c.Name), FluxNamespace: c.Flux.Namespace, Source: c.Flux.Source(),
		Adapter: c.Autoscaler == spec.Adapter && f.Predictor.Mode != spec.Off,
	})
}

// markDuplicates marks clusters as unknown if their contexts lead to the same
// cluster. Where Flux has not applied anything yet, only the UID shows this.
func markDuplicates(rows []row) {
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

		for _, r := range []*row{&rows[other], &rows[i]} {
			if r.Known && len(r.Parts) == 0 {
				r.Status = observe.Status{Foreign: true, Why: fmt.Sprintf("the contexts of %s and %s lead to the same cluster; correct the kubeconfig", rows[other].Cluster, rows[i].Cluster)}
			}
		}
	}
}

// mainProblem returns the most important problem of a cluster; empty if it has none.
func mainProblem(r *row) string {
	problem := cmp.Or(r.Source, r.Conflict)
	for _, p := range r.Parts {
		if !ready(p) && problem == "" || p.NoAddress { // other parts often just wait for that address
			problem = p.Name + ": " + p.Message
		}
		if p.Suspended {
			problem = p.SuspendedText()
		}
	}

	if r.Held != "" {
		problem = r.Held
	}
	if problem == "" && len(r.Unreachable) > 0 {
		problem = strings.Join(r.Unreachable, "; ") + "; check DNS and the load balancer, or use --skip-endpoints"
	}
	return problem
}

func table(stdout io.Writer, f *spec.Fleet, rows []row) error {
	w := tabwriter.NewWriter(stdout, 0, 0, 2, ' ', 0)
	var notes []string
	fmt.Fprintf(w, "WAVE\tREGION\tCLUSTER\tVERSION\tREVISION\tREADY\tCORE\tEDGES\tPROBLEM\n")

	for _, r := range rows {
		if !r.Known {
			fmt.Fprintf(w, "%d\t%s\t%s\t?\t?\tunknown\t?\t?\t%s\n", r.Wave, r.Region, r.Cluster, r.Why)
			continue
		}

		problem := mainProblem(&r)
		if r.Unchecked != "" {
			notes = append(notes, "not checked in "+r.Cluster+": "+r.Unchecked+"\n")
		}

		core := r.Replicas["core-"+r.Cluster]
		learners := r.Replicas["learner-"+r.Cluster]
		core.Ready += learners.Ready
		core.Wanted += learners.Wanted
		edge := r.Replicas["edge"]
		version := "as described"
		if !r.asDescribed() {
			version = "another"
		}

		fmt.Fprintf(w, "%d\t%s\t%s\t%s\t%s\t%d/%d\t%d/%d\t%d/%d\t%s\n", r.Wave, r.Region, r.Cluster, version, cmp.Or(short(r.applied()), "-"), r.ready(), len(r.Parts),
			core.Ready, core.Wanted, edge.Ready, edge.Wanted, cmp.Or(problem, "-"))
		if r.Event != "" {
			notes = append(notes, "last event of "+r.Cluster+": "+r.Event+"\n")
		}
	}

	if err := w.Flush(); err != nil {
		return err
	}
	_, err := fmt.Fprintf(stdout, "\ndescribed: %s %s %s\n%s", f.Version.Image, f.Version.Tag, f.Version.Digest, strings.Join(notes, ""))
	return err
}

// short shortens the commit of a revision.
func short(revision string) string {
	branch, commit, ok := strings.Cut(revision, "@sha1:")
	if !ok || len(commit) < 8 {
		return revision
	}
	return branch + "@" + commit[:8]
}
