package rollout

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/fleet/gitrepo"
)

// ErrUnsigned means that a new commit would approve unsigned changes. Flux verifies only the
// newest commit, so its signature also approves what a user who may not sign has pushed before.
var ErrUnsigned = errors.New("the branch contains unsigned changes, and a signed commit on top would approve them")

// trusted reports whether a commit is signed by a signer, or needs no signature.
func (r *Repo) trusted(commit string) bool {
	return r.signers == nil || r.signers.Signed(r.git, commit)
}

// unsignedChanges are the files that have changed since a branch's newest signed commit, and need a signature.
type unsignedChanges struct {
	since, head string
	names       []string
}

func (r *Repo) unsigned(branch string) (u unsignedChanges, err error) {
	u.since, u.head = r.heads[branch], r.heads[branch]
	for n := 1; !r.trusted(u.since); n++ {
		commit, err := r.git.Read(u.since)
		if err != nil {
			return u, err
		}
		if u.since = commit.Parent(); u.since == "" || n == gitrepo.MaxHistory {
			return u, fmt.Errorf("%w: none of the newest %d commits of %s is signed by a key of the signers; review them (git log), then sign one on top (git commit --allow-empty -S)", ErrUnsigned, n, branch)
		}
	}
	if u.since == u.head {
		return u, nil
	}
	u.names, err = r.git.Changed(u.since, u.head)
	u.names = slices.DeleteFunc(u.names, func(name string) bool {
		if name != Description || branch != r.Source {
			return false
		}
		before, errBefore := r.Show(u.since, name)
		after, errAfter := r.Show(u.head, name)
		return errBefore == nil && errAfter == nil && r.Minor(before, after)
	})
	return u, err
}

// refuse returns ErrUnsigned if a file or folder is among the changes.
func (u unsignedChanges) refuse(clone *gitrepo.Clone, path string) error {
	for _, name := range u.names {
		if name != path && !strings.HasPrefix(name, path+"/") {
			continue
		}
		by, err := clone.LastChange(u.head, name)
		if err != nil {
			return err
		}
		subject, _, _ := strings.Cut(by.Message, "\n")
		return fmt.Errorf("%w: %s was changed without a signature of the signers (%s by %s, %s); review it (git diff %s %s), then revert it, or sign a commit on top (git commit --allow-empty -S)",
			ErrUnsigned, name, short(by.Hash), by.Author, subject, short(u.since), short(u.head))
	}
	return nil
}

// hidden reports whether Flux may reject the branch, because an unsigned commit has followed this signed one.
func (r *Repo) hidden(commit string) bool {
	ours, err := r.git.Read(commit)
	return err == nil && ours.Signed && (!r.log[0].Signed || !r.trusted(r.Head()))
}
