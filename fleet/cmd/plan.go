package cmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/barrage-im/barrage/fleet/gitops/change"
	"github.com/barrage-im/barrage/fleet/gitops/observe"
	"github.com/barrage-im/barrage/fleet/gitops/reach"
	"github.com/barrage-im/barrage/fleet/gitops/rollout"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/fleet/gitops/volumes"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

// coreTimeout limits a call to core, including the search for a pod.
const coreTimeout = time.Minute

// planFlags say how to see what runs.
type planFlags struct {
	Remote     remote            `yaml:",inline"`
	Kubeconfig string            `yaml:"kubeconfig" value:"FILE" help:"kubeconfig file with the contexts of the clusters; empty: the default one"`
	Operator   reach.Certificate `yaml:",inline"`
	Lost       []string          `yaml:"lost" value:"CLUSTER,..." help:"removed clusters that are gone for good; nothing waits for them"`
}

func defaultPlan() planFlags {
	return planFlags{Operator: reach.Certificate{TLS: operator.Defaults().TLS}}
}

// showPlanFlags are the flags of plan.
type showPlanFlags struct {
	Plan   planFlags `yaml:",inline"`
	Output string    `yaml:"output" short:"o" value:"FORMAT" help:"table, json, or markdown for a pull request"`
}

func defaultShowPlan() showPlanFlags { return showPlanFlags{Plan: defaultPlan(), Output: "table"} }

func showPlan(ctx context.Context, call *cli.Call, o *showPlanFlags) error {
	if !slices.Contains([]string{"table", "json", "markdown"}, o.Output) {
		return ops.Usagef("--output %.80q: use table, json or markdown", o.Output)
	}

	plan, err := o.makePlan(ctx, call)
	switch {
	case o.Output == "markdown":
		_, writeErr := io.WriteString(call.Out, planMarkdown(plan, err))
		err = cmp.Or(err, writeErr)
	case err == nil:
		err = call.Print(plan, func(w io.Writer) error {
			_, err := io.WriteString(w, strings.Join(append(plan.Lines(), ""), "\n"))
			return err
		})
	}

	if err == nil && len(plan.Refused) > 0 {
		return plan.Refused
	}
	return err
}

func (o *showPlanFlags) makePlan(ctx context.Context, call *cli.Call) (plan *change.Plan, err error) {
	f, err := read(call)
	if err != nil {
		return nil, err
	}

	err = o.Plan.Remote.with(ctx, f, func(repo *rollout.Repo) error {
		s, err := o.Plan.survey(repo, f)
		if err != nil {
			return err
		}
		if plan, err = s.plan(ctx); err != nil {
			return err
		}
		if o.Output == "markdown" { // a pull request does not show stderr
			for _, warning := range f.Warnings {
				plan.Notes = append(plan.Notes, warning.Error())
			}
		}
		if err := conflicts(ctx, f, o.Plan.Kubeconfig, func(string, error) {}); err != nil { // the plan names silent clusters
			plan.Refused = append(plan.Refused, change.Refusal{Key: "regions.clusters", Cause: errors.Unwrap(err).Error(), Remedy: "see barrage fleet check"})
		}
		return nil
	})
	return plan, err
}

// A survey compares a fleet file with one commit of the repository, and reads what runs.
type survey struct {
	*change.Change
	o              planFlags
	heads          [2]string                // of the repository, when the survey was made
	paused         string                   // why rollouts are paused; empty: they are not
	waves, reshape *rollout.Record          // under way, or nil
	current        map[string]rollout.Moved // the last change of each cluster's folder
}

func (o planFlags) survey(repo *rollout.Repo, f *spec.Fleet) (s *survey, err error) {
	s = &survey{o: o, heads: repo.Heads(), paused: repo.Paused(), current: map[string]rollout.Moved{}}
	if s.waves, s.reshape, err = repo.UnderWay(); err != nil {
		return nil, err
	}

	input := change.Input{Want: f, Lost: o.Lost}
	if input.Components, err = renderable(f); err != nil {
		return nil, err
	}
	if input.Files, err = repo.Files(repo.Head()); err != nil {
		return nil, err
	}

	if input.Earlier, err = repo.FleetFiles(repo.Head()); err != nil {
		return nil, err
	}

	if s.reshape != nil {
		input.MembersChanged = s.reshape.Title != titleDisks && s.reshape.Title != titlePlacements
		if input.Began, err = repo.Files(s.reshape.Base); err != nil {
			return nil, err
		}
	}

	if s.Change, err = change.New(input); err != nil {
		return nil, &ops.UsageError{Err: err}
	}

	fleet := s.Clusters()
	for i, dir := range change.Folders(fleet) {
		if s.current[fleet.Clusters()[i].Name], err = repo.Current(dir); err != nil {
			return nil, err
		}
	}
	return s, nil
}

func (s *survey) plan(ctx context.Context) (*change.Plan, error) {
	plan, err := s.Plan(s.readLive(ctx))
	if err != nil {
		return nil, err
	}

	if s.paused != "" {
		plan.Notes = append(plan.Notes, "rollouts are paused: "+s.paused)
	}
	if rec := cmp.Or(s.waves, s.reshape); rec != nil {
		plan.Notes = append(plan.Notes, fmt.Sprintf("the rollout %s (%s) has not ended", rec.ID, rec.Title))
	}
	return plan, ctx.Err()
}

// readLive reads core and all clusters.
func (s *survey) readLive(ctx context.Context) change.Live {
	live := change.Live{Clusters: map[string]change.Cluster{}}
	rows := readClusters(ctx, s.Clusters(), s.o.Kubeconfig)

	seen := make([]change.Cluster, len(rows))
	var group sync.WaitGroup
	for i := range rows {
		group.Go(func() { seen[i] = s.cluster(ctx, &rows[i]) })
	}
	group.Wait()
	for i, r := range rows {
		live.Clusters[r.Cluster] = seen[i]
	}

	err := s.withCore(ctx, func(ctx context.Context, core rpc.OperatorClient) (err error) {
		live.Core, err = core.ClusterStatus(ctx, &rpc.StatusRequest{})
		return err
	})
	if err != nil {
		live.NoCore = err.Error()
	}
	return live
}

// cluster completes a cluster's status with its core pods and, if the change needs them, its volumes.
func (s *survey) cluster(ctx context.Context, r *row) change.Cluster {
	current := s.current[r.Cluster]
	suspended := slices.ContainsFunc(r.Parts, func(p rollout.Part) bool { return p.Suspended })
	c := change.Cluster{
		Unknown:   r.Why,
		Foreign:   r.Foreign,
		Fetched:   slices.Contains(current.Revisions, r.Fetched) && !suspended,
		Unsettled: current.Unsettled(r.Cluster, r.Parts),
		Replicas:  map[string]int64{},
	}

	// A failed part says more than a missing revision, and an unreadable or blocked cluster still more.
	if i := slices.IndexFunc(r.Parts, func(p rollout.Part) bool { return p.Failed }); i >= 0 {
		c.Unsettled = fmt.Sprintf("%s: %s has failed: %s", r.Cluster, r.Parts[i].Name, r.Parts[i].Message)
	}
	if why := cmp.Or(r.Why, r.Held); why != "" {
		c.Unsettled = r.Cluster + ": " + why
	}

	for name, pods := range r.Replicas {
		c.Replicas[name] = pods.Wanted
	}
	if r.Known {
		c.CorePods = s.o.corePods(ctx, s.Clusters(), r.Cluster)
	}

	if s.NeedsStorage() || s.AddsBackupClaim(r.Cluster) {
		ctx, cancel := context.WithTimeout(ctx, observe.Timeout)
		defer cancel()
		v, err := s.volumes(r.Cluster)
		if err == nil {
			c.Storage, err = v.Read(ctx)
		}
		if err != nil {
			c.NoStorage = err.Error()
		}
	}
	return c
}

func (s *survey) volumes(cluster string) (*volumes.Cluster, error) {
	f := s.Clusters()
	api, err := open(f, s.o.Kubeconfig, cluster)
	if err != nil {
		return nil, err
	}
	return volumes.New(api.Config(), f.Namespace)
}

// withCore connects anew for each call, because pods come and go.
func (s *survey) withCore(ctx context.Context, call func(context.Context, rpc.OperatorClient) error) error {
	core := reach.Fleet(s.Clusters(), s.o.Kubeconfig)
	core.Only = s.MayQuery
	conn, err := core.Dial(s.o.Operator.TLS, io.Discard)
	if err != nil {
		return err
	}
	defer conn.Close()

	ctx, cancel := context.WithTimeout(ctx, coreTimeout)
	defer cancel()
	if err := call(ctx, rpc.NewOperatorClient(conn)); err != nil {
		return reach.Explain(err)
	}
	return nil
}
