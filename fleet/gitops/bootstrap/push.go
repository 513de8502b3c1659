package bootstrap

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/barrage-im/barrage/fleet/gitops/gitrepo"
	"github.com/barrage-im/barrage/fleet/gitops/rollout"
)

// push commits a draft as git.author, and moves a branch to it.
func (r *repository) push(ctx context.Context, draft *gitrepo.Draft, message, branch string) (commit string, err error) {
	draft.Author = gitrepo.Author(r.git.Author)
	if commit, err = draft.Commit(ctx, message+"\n"); err != nil {
		return "", err
	}

	err = r.clone.Push(ctx, commit, branch)
	switch {
	case errors.Is(err, gitrepo.ErrRefused):
		return "", fmt.Errorf("%w; the token must be allowed to push there, and your server may need git.author or git.signers", err)
	case err != nil:
		return "", fmt.Errorf("push to %s: %w; run the same command again", branch, err)
	}
	return commit, nil
}

// pushSource commits the fleet file. If the branch is protected, it proposes the commit, and returns an error that says so.
func (r *repository) pushSource(ctx context.Context, file *fleetFile) error {
	message := "fleet: describe the fleet " + file.fleet.Name
	draft := r.clone.Draft(r.sourceHead)
	draft.Write(rollout.FleetFile, file.text)
	commit, err := r.push(ctx, draft, message, r.git.SourceBranch)
	if err == nil {
		r.sourceHead = commit
	}
	if !errors.Is(err, gitrepo.ErrRefused) || r.sourceHead == "" {
		return err
	}

	proposed, err := r.fetch(ctx, proposalBranch)
	if err != nil {
		return err
	}
	draft = r.clone.Draft(cmp.Or(proposed, r.sourceHead))
	draft.Write(rollout.FleetFile, file.text)
	if !draft.Unchanged() {
		if _, err := r.push(ctx, draft, message, proposalBranch); err != nil {
			return err
		}
	}
	return fmt.Errorf("the branch %s is protected; merge the branch %s into it, and run the same command again", r.git.SourceBranch, proposalBranch)
}

// pushManifests creates the clusters' branch. It gets a history of its own, so that Flux never sees the source's other files.
func (r *repository) pushManifests(ctx context.Context, file *fleetFile) error {
	draft := r.clone.Draft("")
	draft.Copy(rollout.FleetFile, r.sourceHead)
	draft.Copy("secrets", r.sourceHead)
	for name, content := range file.rendered {
		draft.Write(name, content)
	}

	_, err := r.push(ctx, draft, "fleet: start the fleet "+file.fleet.Name+"\n\nRendered from "+r.sourceHead, r.git.Branch)
	return err
}
