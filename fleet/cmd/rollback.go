package cmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/barrage-im/barrage/fleet/gitops/rollout"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/protocol/ops/cli"
)

type rollbackFlags struct {
	Plan      planFlags     `yaml:",inline"`
	Quorum    quorumFlags   `yaml:",inline"`
	Every     time.Duration `yaml:"every" help:"time between two checks of the clusters"`
	Unchecked bool          `yaml:"unchecked" help:"do not check first whether the previous version can read the data of the core nodes; if no cluster can be read, restore all files at once"`
}

func (o *rollbackFlags) Validate() error { return (&rolloutFlags{Every: o.Every}).Validate() }

func rollback(ctx context.Context, c *cli.Call, o *rollbackFlags) error {
	f, why, err := readWithReason(c)
	if err != nil {
		return err
	}
	return o.Plan.Remote.with(ctx, f, func(repo *rollout.Repo) error {
		records, err := repo.Rollouts()
		if err != nil {
			return err
		}
		if len(records) == 0 {
			return errors.New("there was no rollout yet: nothing to roll back")
		}
		newest := records[0]
		if newest.Reverted != "" {
			return fmt.Errorf("%s was already rolled back by %s; to run an older version, change the fleet file and roll it out", newest.Title, newest.Reverted[:12])
		}
		if err := checkNotMoved(repo, newest); err != nil {
			return err
		}
		if reshaped, err := o.reshapeBack(ctx, c, repo, newest, why); reshaped || err != nil {
			return err
		}
		if !o.Unchecked && !newest.Restored {
			if err := newest.Returnable(levels(ctx, f, o.Plan.Kubeconfig)); err != nil {
				return err
			}
		}
		if err := o.restore(ctx, c, repo, f, &rollout.Rollback{ID: newest.ID, Evidence: why}); err != nil {
			return err
		}
		if records, err = repo.Rollouts(); err != nil {
			return err
		}
		commit, waves := records[0].Reverting, len(records[0].WaveTimes())
		return c.Printf(map[string]any{"commit": commit, "version": newest.Title, "waves": waves, "complete": !records[0].UnderWay()},
			"%s was rolled back from %d waves by %s", newest.Title, waves, commit[:12])
	})
}

// checkNotMoved refuses old files that would send Flux to its former branch, which sends it back here.
func checkNotMoved(repo *rollout.Repo, rec *rollout.Record) error {
	text, _ := repo.Show(repo.Head(), rollout.FleetFile) // without a valid one, there is nothing to compare
	current, currentErr := spec.Parse(rollout.FleetFile, text)
	recorded, recordedErr := spec.Parse(rollout.FleetFile, repo.Describing(rec))

	otherBranch := recordedErr == nil && recorded.Git.Branch != repo.Branch
	bothValid := recordedErr == nil && currentErr == nil
	movedSince := bothValid && (recorded.Git.URL != current.Git.URL || recorded.Git.Branch != current.Git.Branch)
	if otherBranch || movedSince {
		return fmt.Errorf("%s was rolled out before the fleet moved to this branch, so its files cannot be restored; describe the earlier version, and roll that out", rec.Title)
	}
	return nil
}

// restore runs a rollback in the clusters that the repository has, which the fleet file may add to or lack.
func (o *rollbackFlags) restore(ctx context.Context, c *cli.Call, repo *rollout.Repo, f *spec.Fleet, back *rollout.Rollback) error {
	s, err := o.Plan.survey(repo, f)
	if err != nil {
		return err
	}
	f, _ = s.Waves()
	fleet := o.Quorum.fleet(o.Plan, repo, &observer{f: f, kubeconfig: o.Plan.Kubeconfig}, func(format string, args ...any) {
		fmt.Fprintf(c.Err, format+"\n", args...)
	})
	back.Fleet = &fleet

	isKnown := func(r row) bool { return r.Known }
	if !o.Unchecked || slices.ContainsFunc(readClusters(ctx, f, o.Plan.Kubeconfig), isKnown) {
		return rollout.Repeat(ctx, o.Every, back.Step)
	}

	// Nothing can be observed, so stop as soon as the files are restored.
	c.Warnf("no cluster can be read, so core nodes may restart together, and nothing confirms that the old version runs")
	fleet.Voters = nil
	return rollout.Repeat(ctx, o.Every, func(ctx context.Context) (string, error) {
		waits, err := back.Step(ctx)
		if rec := repo.Unfinished(); rec != nil && rec.Restored {
			waits = ""
		}
		return waits, err
	})
}
