package rollout

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/fleet/gitops/gitrepo"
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
	since string   // the newest signed commit
	head  string   // the newest commit
	names []string // the changed files
}

// unsigned returns the changes of a branch that no signed commit has approved.
func (r *Repo) unsigned(branch string) (u unsignedChanges, err error) {
	u.head = r.heads[branch]
	u.since = u.head
	if r.trusted(u.head) {
		return u, nil
	}

	// After an unsigned merge, each side may have its own newest signed commit. A file counts as changed if it
	// differs from any of them. u.since is the first of them, unless that lacks the newest rollout.
	bases, err := r.newestSigned(branch)
	for i, base := range bases {
		lacksRollout := i > 0 && len(r.records) > 0 && slices.Contains(r.commitsAfter(u.since), r.records[0].Newest)
		if i == 0 || lacksRollout {
			u.since = base // a rollback builds on the side that has the rollout
		}

		names, err := r.git.Changed(base, u.head)
		if err != nil {
			return u, err
		}
		u.names = append(u.names, slices.DeleteFunc(names, func(name string) bool {
			return name == FleetFile && branch == r.Source && r.minorChange(base, u.head)
		})...)
	}
	return u, err
}

// newestSigned returns the signed commits of a branch that no other signed commit follows. Behind
// an unsigned merge there can be several, and its author must not choose the one that counts.
func (r *Repo) newestSigned(branch string) (commits []string, err error) {
	approved := map[string]bool{}  // signed commits and their ancestors
	unvisited := map[string]bool{} // parents of unsigned commits that the log has not reached yet
	log := r.logs[branch]
	for _, c := range log {
		delete(unvisited, c.Hash)
		if !approved[c.Hash] && r.trusted(c.Hash) {
			commits = append(commits, c.Hash)
			approved[c.Hash] = true
		}
		for _, parent := range c.Parents {
			if approved[c.Hash] {
				approved[parent] = true
			} else {
				unvisited[parent] = true
			}
		}
	}

	// A parent that is still unvisited means that unsigned history goes on beyond the end of the log.
	if len(commits) == 0 || len(unvisited) > 0 {
		return nil, fmt.Errorf("%w: none of the newest %d commits of %s is signed by a key of the signers; review them (git log), then sign one on top (git commit --allow-empty -S)", ErrUnsigned, len(log), branch)
	}
	return commits, nil
}

func (r *Repo) minorChange(from, to string) bool {
	before, errBefore := r.Show(from, FleetFile)
	after, errAfter := r.Show(to, FleetFile)
	return errBefore == nil && errAfter == nil && r.Minor(before, after)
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
	return err == nil && ours.Signed && (!r.log()[0].Signed || !r.trusted(r.Head()))
}
