package controller

import (
	"github.com/barrage-im/barrage/fleet/gitops/gitrepo"
	"github.com/barrage-im/barrage/fleet/gitops/rollout"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
)

// RepoOptions returns how rollouts use a fleet's repository. signers is a file or directory of public keys, or empty.
func RepoOptions(git spec.Git, signers string) rollout.RepoOptions {
	return rollout.RepoOptions{Branch: git.Branch, Source: git.SourceBranch, Signers: signers, Minor: OnlyVersion, Author: authorOf}
}

// authorOf returns git.author. Mistakes in other values do not matter, because a rollback must not wait for their correction.
func authorOf(fleetFile []byte) (gitrepo.Author, bool) {
	f, err := spec.Decode(rollout.FleetFile, fleetFile)
	if err != nil {
		return gitrepo.Author{}, false
	}
	author := f.Git.Author
	return gitrepo.Author(author), author.Valid() || author == spec.Author{}
}

// SameValues reports whether two fleet files are valid, and differ at most in their layout and comments.
func SameValues(a, b []byte) bool {
	same, err := equalExcept(a, b, func(*spec.Fleet) {})
	return err == nil && same
}
