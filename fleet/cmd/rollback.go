package cmd

import (
	"context"
	"fmt"
	"time"

	"github.com/barrage-im/barrage/fleet/gitops/controller"
	"github.com/barrage-im/barrage/fleet/gitops/rollout"
	"github.com/barrage-im/barrage/protocol/ops/cli"
)

type rollbackFlags struct {
	Plan      planFlags     `yaml:",inline"`
	Quorum    quorumFlags   `yaml:",inline"`
	Every     time.Duration `yaml:"every" help:"time between two checks of the clusters"`
	Unchecked bool          `yaml:"unchecked" help:"do not check first whether the previous version can read the data of the core nodes, and keeps their addresses; also undo a revert that is under way; if no cluster can be read, restore all files at once"`
}

func (o *rollbackFlags) Validate() error { return checkEvery(o.Every) }

func rollback(ctx context.Context, c *cli.Call, o *rollbackFlags) error {
	f, why, err := o.Plan.Remote.readWithReason(ctx, c)
	if err != nil {
		return err
	}

	// A rollback also renders the fleet file, which finds further mistakes.
	if _, mistake := renderFiles(f); mistake != nil {
		if f, err = o.Plan.Remote.runningInstead(ctx, c, mistake); err != nil {
			return err
		}
	}

	back := &controller.Rollback{
		Access:       o.Plan.access(),
		Every:        o.Every,
		IgnoreQuorum: o.Quorum.Ignore,
		Unchecked:    o.Unchecked,
		Logf:         logf(c),
		Progressf:    func(format string, args ...any) { fmt.Fprintf(c.Err, format+"\n", args...) },
		Warnf:        c.Warnf,
	}
	return o.Plan.Remote.withRepo(ctx, f, func(repo *rollout.Repo) error {
		result, err := back.Run(ctx, repo, f, why)
		if err != nil || result.Reshaped {
			return err
		}

		view := map[string]any{"commit": result.Commit, "version": result.Version, "waves": result.Waves, "complete": result.Complete}
		return c.Printf(view, "%s was rolled back from %d waves by %s", result.Version, result.Waves, result.Commit[:12])
	})
}
