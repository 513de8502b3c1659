package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/barrage-im/barrage/fleet/gitops/change"
	"github.com/barrage-im/barrage/fleet/gitops/observe"
	"github.com/barrage-im/barrage/fleet/gitops/reach"
	"github.com/barrage-im/barrage/fleet/gitops/rollout"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/fleet/gitops/volumes"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// coreTimeout limits a call to core, including the search for a pod.
const coreTimeout = time.Minute

// A Survey compares a fleet file with one commit of the repository, and reads what runs.
type Survey struct {
	*change.Change
	access        Access
	history       history
	heads         [2]string                // of the repository, when the survey was made
	paused        string                   // why rollouts are paused; empty: they are not
	pauseWarnings []string                 // about files that only seem to pause them
	waves         *rollout.Record          // the rollout of waves that is under way, or nil
	reshape       *rollout.Record          // the reshaping that is under way, or nil
	current       map[string]rollout.Moved // the last change of each cluster's folder
}

// Survey compares a fleet file with the repository's newest commit. It reads no cluster yet.
func (a Access) Survey(repo *rollout.Repo, f *spec.Fleet) (s *Survey, err error) {
	s = &Survey{access: a, heads: repo.Heads(), paused: repo.Paused(), pauseWarnings: repo.PauseWarnings(), current: map[string]rollout.Moved{}}
	if s.waves, s.reshape, err = repo.UnderWay(); err != nil {
		return nil, err
	}

	input, err := a.readInput(repo, repo.Head(), f)
	if err != nil {
		return nil, err
	}
	if input.Raises, err = raisesFor(repo, input.Files, f); err != nil {
		return nil, &ops.UsageError{Err: err}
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

	waveFleet, waveFiles := s.Waves()
	s.history = history{repo: repo, fleet: f, version: rolloutVersion(f, waveFiles)}
	s.history.levels = Options{Access: a}.fleet(repo, &observer{fleet: waveFleet}, nil).Levels

	fleet := s.Clusters()
	for i, dir := range change.Folders(fleet) {
		if s.current[fleet.Clusters()[i].Name], err = repo.Current(dir); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// readInput validates a fleet file, and reads what it has to be compared with at a commit.
func (a Access) readInput(repo *rollout.Repo, commit string, f *spec.Fleet) (input change.Input, err error) {
	input = change.Input{Want: f, Lost: a.Lost}
	if input.Components, err = Validate(f); err != nil {
		return input, err
	}
	if a.standIn != nil {
		input.Components = a.standIn.components()
	}

	if input.Files, err = repo.Files(commit); err != nil {
		return input, err
	}
	input.Earlier, err = repo.FleetFiles(commit)
	return input, err
}

// MakePlan reads core and the clusters, and returns what a rollout would do.
func (s *Survey) MakePlan(ctx context.Context) (*change.Plan, error) {
	found, err := s.history.fallback()
	if err != nil {
		return nil, err
	}
	if found != nil {
		return s.planWith(ctx, found)
	}

	plan, barred, err := s.makePlan(ctx)
	if err == nil && barred != nil {
		plan.Refused = append(plan.Refused, barred.Refusal)
	}
	return plan, err
}

// planWith returns the plan for the fleet file with a fallback in place of its image.
func (s *Survey) planWith(ctx context.Context, found *fallback) (*change.Plan, error) {
	f := *s.history.fleet
	f.Version = found.version
	amended, err := s.access.Survey(s.history.repo, &f)
	if err != nil {
		return nil, err
	}

	plan, err := amended.MakePlan(ctx)
	if err == nil {
		plan.Notes = append(plan.Notes, found.why.Cause+"; "+found.why.Remedy)
	}
	return plan, err
}

// makePlan returns a plan, and separately why the earlier rollouts forbid it. A runner leaves that
// to its job, which may first have to finish a rollback.
func (s *Survey) makePlan(ctx context.Context) (plan *change.Plan, barred *barredError, err error) {
	verdict := cmp.Or(s.history.Failure(), s.history.CheckLevel(ctx))
	if verdict != nil && !errors.As(verdict, &barred) {
		return nil, nil, verdict
	}

	isReturn, err := s.history.IsReturn(healthyCommit(s.history.repo))
	if err != nil {
		return nil, nil, err
	}
	planFor := s.Plan
	if isReturn {
		planFor = s.PlanReturn
	}

	if plan, err = planFor(s.readLive(ctx)); err != nil {
		return nil, nil, err
	}
	if !plan.Waves {
		barred = nil // the clusters already have these files
	}

	if s.paused != "" {
		plan.Notes = append(plan.Notes, "rollouts are paused: "+s.paused)
	}
	plan.Notes = append(plan.Notes, s.pauseWarnings...)
	if rec := cmp.Or(s.waves, s.reshape); rec != nil {
		plan.Notes = append(plan.Notes, fmt.Sprintf("the rollout %s (%s) has not ended", rec.ID, rec.Title))
	}
	return plan, barred, ctx.Err()
}

// readLive reads core and all clusters.
func (s *Survey) readLive(ctx context.Context) change.Live {
	live := change.Live{Clusters: map[string]change.Cluster{}}
	rows := ReadClusters(ctx, s.Clusters(), s.access.Kubeconfig)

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
func (s *Survey) cluster(ctx context.Context, r *ClusterStatus) change.Cluster {
	current := s.current[r.Cluster]
	suspended := slices.ContainsFunc(r.Parts, func(p rollout.Part) bool { return p.Suspended })
	c := change.Cluster{
		Unknown:   r.Why,
		Foreign:   r.Foreign,
		Fetched:   slices.Contains(current.Revisions, r.Fetched) && !suspended,
		Unsettled: current.Unsettled(r.Cluster, r.Parts),
		Replicas:  map[string]int64{},
	}

	// Report the most useful reason: a failed part overrides a missing revision, and an unreadable
	// or blocked cluster overrides both.
	if i := slices.IndexFunc(r.Parts, func(p rollout.Part) bool { return p.Failed }); i >= 0 {
		c.Unsettled = fmt.Sprintf("%s: %s has failed: %s", r.Cluster, r.Parts[i].Name, r.Parts[i].Message)
	}
	if why := cmp.Or(r.Why, r.SyncBlocked); why != "" {
		c.Unsettled = r.Cluster + ": " + why
	}

	for name, pods := range r.Replicas {
		c.Replicas[name] = pods.Wanted
	}
	if r.Known {
		c.CorePods = s.access.corePods(ctx, s.Clusters(), r.Cluster)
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

func (s *Survey) volumes(cluster string) (*volumes.Cluster, error) {
	f := s.Clusters()
	api, err := OpenCluster(f, s.access.Kubeconfig, cluster)
	if err != nil {
		return nil, err
	}
	return volumes.New(api.Config(), f.Namespace)
}

// withCore connects anew for each call, because pods come and go.
func (s *Survey) withCore(ctx context.Context, call func(context.Context, rpc.OperatorClient) error) error {
	core := reach.Fleet(s.Clusters(), s.access.Kubeconfig)
	core.Only = s.MayQuery
	conn, err := core.Dial(s.access.OperatorTLS, io.Discard)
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
