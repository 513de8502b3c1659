package cmd

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/barrage-im/barrage/fleet/gitops/rollout"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/protocol/ops/cli"
)

// readOrRunning is like read, for the commands that act on what already runs. A mistake in the newest fleet
// file must not keep an operator from looking at a rollout, or from stopping it.
func (o remote) readOrRunning(ctx context.Context, c *cli.Call) (*spec.Fleet, error) {
	f, err := read(c)
	if err != nil {
		return o.runningInstead(ctx, c, err)
	}
	return f, nil
}

// runningInstead returns the fleet file that was last rolled out, because the one in the first argument has a mistake.
func (o remote) runningInstead(ctx context.Context, c *cli.Call, mistake error) (*spec.Fleet, error) {
	text, err := os.ReadFile(c.Args[0])
	if err != nil {
		return nil, mistake
	}

	f, err := o.lastRolledOut(ctx, spec.DecodeGit(text))
	if err != nil {
		return nil, fmt.Errorf("%w\nThe fleet file that was last rolled out cannot be used instead: %w\n"+
			"Correct the mistake, or pass an earlier version of the file, from git show COMMIT:%s", mistake, err, rollout.FleetFile)
	}

	c.Warnf("using the fleet file that was last rolled out, because this one is invalid: %v", mistake)
	return f, nil
}

// lastRolledOut returns the newest valid fleet file that the clusters' branch has been rendered from.
func (o remote) lastRolledOut(ctx context.Context, git spec.Git) (*spec.Fleet, error) {
	if git.URL == "" {
		return nil, errors.New("git.url cannot be read")
	}

	var texts [][]byte
	err := o.open(ctx, git, func(repo *rollout.Repo) (err error) {
		texts, err = repo.FleetFiles(repo.Head())
		return err
	})
	if err != nil {
		return nil, err
	}

	for _, text := range texts {
		f, err := spec.Parse(rollout.FleetFile, text)
		if err != nil {
			continue
		}

		// The mistake may be in these keys, and the command must not act on other branches than were meant.
		if f.Git.URL != git.URL || f.Git.Branch != git.Branch || f.Git.Source() != git.Source() {
			return nil, errors.New("it has another git.url, git.branch or git.source_branch")
		}
		return f, nil
	}
	return nil, errors.New("the repository has none")
}
