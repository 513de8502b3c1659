package cmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"text/tabwriter"
	"time"

	"github.com/barrage-im/barrage/fleet/gitops/controller"
	"github.com/barrage-im/barrage/fleet/gitops/observe"
	"github.com/barrage-im/barrage/fleet/gitops/rollout"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/ops/human"
)

func anyUnsettled(rows []controller.ClusterStatus) bool {
	return slices.ContainsFunc(rows, func(r controller.ClusterStatus) bool { return r.Unsettled() })
}

// waitInterval is the time between two checks with --wait.
const waitInterval = 2 * time.Second

type statusFlags struct {
	Kubeconfig string        `yaml:"kubeconfig" value:"FILE" help:"kubeconfig file with the contexts of the clusters; empty: the default one"`
	Wait       time.Duration `yaml:"wait" help:"how long to wait until everything is ready and as described"`

	SkipEndpoints bool `yaml:"skip_endpoints" help:"do not connect to the regions' endpoints, if this machine cannot reach them"`
}

// read reads the clusters, and tries the endpoints of those whose edges run behind a Service.
func (o *statusFlags) read(ctx context.Context, f *spec.Fleet) []controller.ClusterStatus {
	rows := controller.ReadClusters(ctx, f, o.Kubeconfig)

	var group sync.WaitGroup
	for i := range rows {
		r := &rows[i]
		if r.Known && r.Cluster == f.Controller.Cluster {
			group.Go(func() { o.readReport(ctx, f, r) })
		}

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

// readReport adds the controller's report to the row of its cluster.
func (o *statusFlags) readReport(ctx context.Context, f *spec.Fleet, r *controller.ClusterStatus) {
	report, err := controller.ReadReport(ctx, f, o.Kubeconfig)
	if err != nil {
		r.Unchecked = strings.TrimPrefix(r.Unchecked+"; the controller: "+err.Error(), "; ")
		return
	}
	r.Controller = report
}

func status(ctx context.Context, c *cli.Call, o *statusFlags) error {
	f, err := read(c)
	if err != nil && o.Wait == 0 { // with --wait, success means that this very file runs
		f, err = remote{}.runningInstead(ctx, c, err)
	}
	if err != nil {
		return err
	}

	rows := o.read(ctx, f)
	deadline := time.Now().Add(o.Wait)
	for o.Wait > 0 && anyUnsettled(rows) && time.Now().Before(deadline) && ctx.Err() == nil {
		c.Progressf("waiting for %s", rows[slices.IndexFunc(rows, func(r controller.ClusterStatus) bool { return r.Unsettled() })].Cluster)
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
		if rows[i].Unsettled() {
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

// mainProblem returns the most important problem of a cluster; empty if it has none.
func mainProblem(r *controller.ClusterStatus) string {
	// From most to least important: the cluster does not follow the repository (SyncBlocked), a part is suspended or has no
	// address, Flux cannot fetch (Source), there is a conflict, a part is not ready, an endpoint is unreachable.
	problem := cmp.Or(r.Source, r.Conflict)
	hasCause := slices.ContainsFunc(r.Parts, func(p rollout.Part) bool { return !controller.IsReady(p) && !p.Queued })
	for _, p := range r.Parts {
		// A missing address overrides earlier problems, because other parts often just wait for it.
		isFirstProblem := !controller.IsReady(p) && problem == "" && (!p.Queued || !hasCause)
		if isFirstProblem || p.NoAddress {
			problem = p.Name + ": " + p.Message
		}
		if p.Suspended {
			problem = p.SuspendedText()
		}
	}

	if r.SyncBlocked != "" {
		problem = r.SyncBlocked
	}
	if problem == "" && len(r.Unreachable) > 0 {
		problem = strings.Join(r.Unreachable, "; ") + "; check DNS and the load balancer, or use --skip-endpoints"
	}
	return problem
}

func table(stdout io.Writer, f *spec.Fleet, rows []controller.ClusterStatus) error {
	w := tabwriter.NewWriter(stdout, 0, 0, 2, ' ', 0)
	var notes []string
	fmt.Fprintf(w, "WAVE\tREGION\tCLUSTER\tVERSION\tREVISION\tREADY\tCORE\tEDGES\tPROBLEM\n")

	for _, r := range rows {
		if !r.Known {
			fmt.Fprintf(w, "%d\t%s\t%s\t?\t?\tunknown\t?\t?\t%s\n", r.Wave, r.Region, r.Cluster, r.Why)
			continue
		}

		problem := mainProblem(&r)
		if r.Controller != nil {
			notes = slices.Insert(notes, 0, controllerNotes(r.Controller)...)
		}
		if r.Unchecked != "" {
			notes = append(notes, "not checked in "+r.Cluster+": "+r.Unchecked+"\n")
		}

		core := r.Replicas["core-"+r.Cluster]
		learners := r.Replicas["learner-"+r.Cluster]
		core.Ready += learners.Ready
		core.Wanted += learners.Wanted
		edge := r.Replicas["edge"]
		version := "as described"
		if !r.AsDescribed() {
			version = "another"
		}

		fmt.Fprintf(w, "%d\t%s\t%s\t%s\t%s\t%d/%d\t%d/%d\t%d/%d\t%s\n", r.Wave, r.Region, r.Cluster, version, cmp.Or(short(r.Revision()), "-"), r.ReadyParts(), len(r.Parts),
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

// controllerNotes returns the lines that say what the controller does, or why it cannot.
func controllerNotes(report *controller.Report) (lines []string) {
	add := func(text string) {
		lines = append(lines, "controller: "+strings.ReplaceAll(text, "\n", "\n  ")+"\n")
	}

	if report.Stuck {
		add("the rollout is stuck")
	}
	if report.Problem != "" {
		add(report.Problem)
	}
	if report.Waits != "" && report.Waits != report.Problem {
		add(report.Waits)
	}
	for _, cluster := range slices.Sorted(maps.Keys(report.Unreachable)) {
		add("cannot read " + cluster + ": " + report.Unreachable[cluster])
	}

	if len(lines) == 0 {
		add("nothing to roll out; it reaches Git and every cluster")
	}
	return lines
}

// short abbreviates one of Flux's revisions: main@sha1:0123456789... becomes main@01234567.
func short(revision string) string {
	branch, commit, ok := strings.Cut(revision, "@sha1:")
	if !ok || len(commit) < 8 {
		return revision
	}
	return branch + "@" + commit[:8]
}
