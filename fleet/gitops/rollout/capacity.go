package rollout

import (
	"cmp"
	"context"
	"slices"

	"github.com/barrage-im/barrage/fleet/gitops/gitrepo"
)

// A raise is a commit that changes only the capacity of clusters. It belongs to no rollout, and may
// stand between any two commits of one.
type raise struct {
	commit, parent string
	partial        bool // the rest of its fleet file does not run
}

// readRaises returns the trusted raises in a log, the oldest first.
func readRaises(log []gitrepo.Commit, trusted func(commit string) bool) (raises []raise) {
	for _, commit := range slices.Backward(log) {
		trailers, _, _ := parseMessage(commit.Message) // readRecords reports errors
		if trailers.Capacity != "" && trusted(commit.Hash) {
			raises = append(raises, raise{commit: commit.Hash, parent: commit.Parent(), partial: trailers.Capacity != capacityOnly})
		}
	}
	return raises
}

// raisesAfter returns the raises that are not in the history of a commit, the oldest first.
func (r *Repo) raisesAfter(commit string) []raise {
	later := r.commitsAfter(commit)
	return slices.DeleteFunc(slices.Clone(r.raises), func(c raise) bool { return !slices.Contains(later, c.commit) })
}

// CommitRaise pushes a change that only raises the capacity of clusters. complete says that its fleet file
// asks for nothing else.
func (r *Repo) CommitRaise(ctx context.Context, c Change, complete bool) (commit string, err error) {
	if r.TwoBranches() {
		if err := r.confirm(ctx); err != nil {
			return "", err
		}
	}

	c.Capacity = capacityPart
	if complete {
		c.Capacity = capacityOnly
	}
	return r.Commit(ctx, c)
}

// keepRaises returns the rendered files of a commit with the capacity that was raised after it.
func (f *Fleet) keepRaises(commit string, files map[string][]byte) (_ map[string][]byte, err error) {
	if f.KeepRaise == nil {
		return files, nil
	}

	for _, c := range f.Repo.raisesAfter(commit) {
		before, errBefore := f.Repo.Files(c.parent)
		after, errAfter := f.Repo.Files(c.commit)
		if err := cmp.Or(errBefore, errAfter); err != nil {
			return nil, err
		}
		if files, err = f.KeepRaise(before, after, files); err != nil {
			return nil, err
		}
	}
	return files, nil
}
