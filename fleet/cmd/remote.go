package cmd

import (
	"cmp"
	"context"
	"os"
	"path/filepath"

	"github.com/barrage-im/barrage/fleet/gitops/controller"
	"github.com/barrage-im/barrage/fleet/gitops/gitrepo"
	"github.com/barrage-im/barrage/fleet/gitops/rollout"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/protocol/ops"
)

// remote has the flags for reading and writing the repository.
type remote struct {
	Repo        string `yaml:"repo" value:"URL" help:"URL of the repository, as reached from this machine; empty: git.url of the fleet file"`
	Credentials string `yaml:"git_credentials" value:"DIR" help:"directory with the entries of a Git Secret of Flux, such as username and password; empty: git's own settings"`
	Sign        string `yaml:"sign" value:"FILE" help:"SSH key file that signs commits; empty: git's own settings"`
	Signers     string `yaml:"signers" value:"FILE" help:"file or directory with the public SSH and PGP keys of git.signers; refuses to commit on top of unsigned changes, except for a new version of the image"`
}

// withRepo calls use with the repository of a fleet file.
func (o remote) withRepo(ctx context.Context, f *spec.Fleet, use func(*rollout.Repo) error) error {
	return o.open(ctx, f.Git, use)
}

// open fetches the fleet's branches into a temporary clone, and calls use with it. The clone is deleted afterwards.
func (o remote) open(ctx context.Context, git spec.Git, use func(*rollout.Repo) error) error {
	if o.Signers != "" {
		if _, err := gitrepo.ReadSigners(o.Signers); err != nil {
			return ops.Usagef("--signers: %w", err)
		}
	}

	return o.clone(git, func(clone *gitrepo.Clone) error {
		repo, err := rollout.Open(ctx, clone, controller.RepoOptions(git, o.Signers))
		if err != nil {
			return err
		}
		return use(repo)
	})
}

// clone calls use with an empty clone in a temporary folder.
func (o remote) clone(git spec.Git, use func(*gitrepo.Clone) error) error {
	dir, err := os.MkdirTemp("", "barrage-fleet-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)

	if o.Sign != "" {
		if o.Sign, err = filepath.Abs(o.Sign); err == nil {
			_, err = os.Stat(o.Sign)
		}
		if err != nil {
			return ops.Usagef("--sign: %w", err)
		}
	}

	clone, err := gitrepo.Open(gitrepo.Options{URL: cmp.Or(o.Repo, git.URL), Dir: dir, Credentials: o.Credentials, Sign: o.Sign})
	if err != nil {
		return err
	}
	return use(clone)
}
