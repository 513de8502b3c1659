package cmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/barrage-im/barrage/fleet/gitops/change"
	"github.com/barrage-im/barrage/fleet/gitops/render"
	"github.com/barrage-im/barrage/fleet/gitops/rollout"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/fleet/gitops/volumes"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Titles of a reshaping in the repository. The process that continues one reads them.
const (
	titleDisks      = "disks"
	titlePlacements = "placements"
	titleMembers    = "members"
	titleRollback   = "rollback"
)

// reshape takes the next step towards the described disks, nodes and regions.
func (r *runner) reshape(ctx context.Context) (waits string, err error) {
	if err := r.repo.Fetch(ctx); err != nil {
		return "", err
	}
	if err := r.refresh(); err != nil {
		return "", err
	}

	// A fleet file from Git may have been replaced since the last step.
	if r.dir == "" && r.rollbackReason == "" {
		if err := checkMerged(r.repo, r.text); err != nil {
			return "", err
		}
	}

	s := r.survey
	ours := s.reshape != nil && s.reshape.Version == r.version()
	recordedWithoutMembers := ours && (s.reshape.Title == titleDisks || s.reshape.Title == titlePlacements)
	switch {
	case s.paused != "":
		r.progress = time.Now()
		return r.note("paused: " + s.paused + " (barrage fleet resume)"), nil
	case s.waves != nil, r.begun && !ours:
		return "", errors.New("another process has taken over or ended this rollout; see barrage fleet history")
	case !ours, recordedWithoutMembers && r.plan.Members:
		return r.begin(ctx)
	case !r.begun:
		r.begun = true
		r.progress = time.Now()
	}

	action := s.Next(s.readLive(ctx))
	err = r.act(ctx, action)
	commits := action.Kind == change.Commit || action.Kind == change.Done
	isNewAction := action.Kind != change.Wait && action.Text != r.lastAction
	switch {
	case err != nil && (commits || apierrors.IsForbidden(err)):
		return "", fmt.Errorf("%s: %w", action.Text, err)
	case err != nil:
		action.Text = fmt.Sprintf("%s: %v; retrying", action.Text, err)
	case action.Kind == change.Done:
		r.note(action.Text)
		return "", nil
	case action.Kind == change.WaitForUser, isNewAction:
		r.lastAction = action.Text
		r.progress = time.Now()
	}

	if limit := waveTimeout(r.f); time.Since(r.progress) > limit {
		return "", fmt.Errorf("no progress for %s: %s\nNothing was undone. Run the same command to continue, or barrage fleet rollback", limit, action.Text)
	}
	return r.note(action.Text), nil
}

func (r *runner) version() string { return hashFiles(render.Files{rollout.FleetFile: r.text}) }

// begin records the goal before anything is touched. It also gives a reshaping that is under way a new goal.
func (r *runner) begin(ctx context.Context) (waits string, err error) {
	if r.dir != "" {
		if err := r.repo.CheckUpToDate(ctx, r.text, r.dir); err != nil {
			return "", err
		}
	}

	c := rollout.Change{
		Subject: "fleet: begin to change nodes, regions or disks", Body: r.rollbackReason + "\n\n" + strings.Join(r.plan.Lines(), "\n"),
		Folders: []string{rollout.FleetFile}, Files: render.Files{rollout.FleetFile: r.text},
	}
	if r.plan.Placements && !r.plan.Members {
		c.Subject = "fleet: begin to change placements"
	}
	return c.Subject, r.commit(ctx, c, false)
}

func (r *runner) commit(ctx context.Context, c rollout.Change, last bool) error {
	c.Version = r.version()
	c.Title = titleDisks
	if r.plan.Placements {
		c.Title = titlePlacements
	}
	if r.plan.Members {
		c.Title = titleMembers
	}
	if r.rollbackReason != "" {
		c.Title = titleRollback
	}

	_, err := r.repo.CommitStep(ctx, c, last, time.Now())
	return err
}

func (r *runner) act(ctx context.Context, action *change.Action) (err error) {
	var clusterVolumes *volumes.Cluster
	if action.Cluster != "" {
		if clusterVolumes, err = r.survey.volumes(action.Cluster); err != nil {
			return err
		}
	}

	switch action.Kind {
	case change.Wait, change.WaitForUser:
	case change.Commit:
		files, err := action.Files()
		if err != nil {
			return err
		}
		return r.commit(ctx, rollout.Change{Subject: "fleet: " + action.Text, Folders: change.FoldersOf(files), Files: files}, false)
	case change.Done:
		return r.commit(ctx, rollout.Change{Subject: "fleet: " + action.Text}, true)
	case change.Enlarge:
		return clusterVolumes.Enlarge(ctx, action.Name, action.Size)
	case change.Orphan:
		return clusterVolumes.Orphan(ctx, action.Name)
	case change.Release:
		return clusterVolumes.Release(ctx, action.Name)
	case change.Mark:
		return clusterVolumes.Mark(ctx, action.Name, action.Member)
	case change.Drop, change.SetRegion, change.SetPlacement:
		var res *rpc.ControlResult
		err := r.survey.withCore(ctx, func(ctx context.Context, core rpc.OperatorClient) (err error) {
			switch {
			case action.Region != nil:
				res, err = core.SetRegion(ctx, action.Region)
			case action.Placement != nil:
				res, err = core.SetPlacement(ctx, action.Placement)
			default:
				res, err = core.DropNode(ctx, &rpc.RemoveNode{Id: action.Member})
			}
			return err
		})
		if err != nil {
			return err
		}
		return res.Err()
	}
	return nil
}

// reshapeBack undoes a rollout that has changed nodes or disks, by a rollout of the fleet file
// before it. It returns false for other rollouts, which the old files undo.
func (o *rollbackFlags) reshapeBack(ctx context.Context, c *cli.Call, repo *rollout.Repo, rec *rollout.Record, why string) (bool, error) {
	layout := func(commit string) (change.Layout, error) {
		files, err := repo.Files(commit)
		if err != nil {
			return nil, err
		}
		return change.Read(files)
	}
	before, errBefore := layout(rec.Base)
	now, errNow := layout(repo.Head())
	if err := cmp.Or(errBefore, errNow); err != nil {
		return false, err
	}
	sameShape := len(before) == 0 || before.SameShape(now)
	if !rec.Reshapes && sameShape {
		return false, nil
	}

	if repo.TwoBranches() {
		return true, fmt.Errorf("the newest rollout changed nodes, regions or disks; to undo it, revert its fleet file on the branch %s", repo.Source)
	}

	// The goal is an earlier fleet file that fits the old layout. An interrupted rollback has already recorded it.
	texts, err := repo.FleetFiles(rec.Base)
	resumed := rec.Reshapes && rec.Title == titleRollback
	if resumed {
		if !rec.UnderWay() {
			return true, errors.New("the newest rollout was itself a rollback; change the fleet file and roll it out")
		}
		texts = make([][]byte, 1)
		texts[0], err = repo.Show(rec.Moved[len(rec.Moved)-1].Commit, rollout.FleetFile)
	}
	if err != nil {
		return true, err
	}

	for _, text := range texts {
		if f, err := spec.Parse(rollout.FleetFile, text); err == nil && (resumed || before.Fits(f)) {
			r := &runner{o: rolloutFlags{Plan: o.Plan}, repo: repo, f: f, text: text, rollbackReason: why, logf: logf(c)}
			defer r.close()
			return true, rollout.Repeat(ctx, o.Every, r.step)
		}
	}
	return true, errors.New("the repository has no fleet file with the earlier nodes and disks: describe them, and roll that out")
}
