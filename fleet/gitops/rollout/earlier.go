package rollout

import (
	"bytes"
	"cmp"
	"errors"
	"io/fs"
	"slices"

	"github.com/barrage-im/barrage/fleet/gitops/gitrepo"
)

// Show returns a file as it was at a commit.
func (r *Repo) Show(commit, name string) ([]byte, error) { return r.git.File(commit, name) }

// Files returns the rendered files of a commit.
func (r *Repo) Files(commit string) (map[string][]byte, error) { return r.git.Files(commit, clusters) }

// FleetFiles returns the fleet files up to a commit, each once. First come those that
// were rolled out, from the newest on. The others may never have run.
// With signers, it leaves out those that no signed commit has.
func (r *Repo) FleetFiles(commit string) (texts [][]byte, err error) {
	if texts, err = r.reshapedWithoutFiles(commit); err != nil {
		return nil, err
	}

	for _, changed := range []string{clusters, FleetFile} {
		at := commit
		for n := 0; at != "" && n < gitrepo.MaxHistory; n++ {
			last, err := r.git.LastChange(at, changed)
			if err != nil {
				return nil, err
			}

			text, err := r.Show(last.Hash, FleetFile)
			if err != nil && !errors.Is(err, fs.ErrNotExist) {
				return nil, err
			}
			listed := slices.ContainsFunc(texts, func(t []byte) bool { return bytes.Equal(t, text) })
			if err == nil && !listed && r.approved(last.Hash) {
				texts = append(texts, text)
			}
			at = last.Parent()
		}
	}
	return texts, nil
}

// reshapedWithoutFiles returns the fleet file of the newest complete reshaping up to a commit, if no
// folder has changed since its last step. A change of placements leaves no other trace.
func (r *Repo) reshapedWithoutFiles(commit string) (texts [][]byte, err error) {
	rendered, err := r.git.LastChange(commit, clusters)
	if err != nil {
		return nil, err
	}

	afterRendering := r.after(rendered.Hash)
	afterCommit := r.after(commit)
	for _, rec := range r.records {
		step := rec.Moved[len(rec.Moved)-1].Commit
		completed := rec.Reshapes && rec.Done != "" && !slices.Contains(afterCommit, rec.Done)
		if completed && slices.Contains(afterRendering, step) {
			text, err := r.Show(step, FleetFile)
			return [][]byte{text}, err
		}
	}
	return nil, nil
}

// approved reports whether a commit is trusted, or a later one with the same fleet file.
func (r *Repo) approved(commit string) bool {
	return r.trusted(commit) || slices.ContainsFunc(r.after(commit), func(later string) bool {
		same, err := r.git.Same(commit, later, FleetFile)
		return err == nil && same && r.trusted(later)
	})
}

// Current returns the revisions since the last change of a folder.
func (r *Repo) Current(folder string) (m Moved, err error) {
	last, err := r.git.LastChange(r.Head(), folder)
	if err != nil {
		return m, err
	}

	m.Commit = last.Hash
	m.Revisions, err = r.Revisions(m.Commit, []string{folder})
	return m, err
}

// Revisions returns a commit and the later ones at which folders are the same, as Flux names them.
func (r *Repo) Revisions(commit string, folders []string) (list []string, err error) {
	for _, c := range append([]string{commit}, r.after(commit)...) {
		same, err := r.git.Same(commit, c, folders...)
		if err != nil {
			return nil, err
		}
		if same {
			list = append(list, r.Branch+"@sha1:"+c)
		}
	}
	return list, nil
}

// after returns the commits of the branch that are not in the history of a commit, the oldest first.
func (r *Repo) after(commit string) (later []string) {
	earlier := map[string]bool{commit: true}
	for _, c := range r.log() {
		if !earlier[c.Hash] {
			later = append(later, c.Hash)
			continue
		}
		for _, parent := range c.Parents {
			earlier[parent] = true
		}
	}

	slices.Reverse(later)
	return later
}

// describedBefore returns the commit with the fleet file from which the folders before the newest
// rollout were made. With one branch, the last commit before it may already have the new fleet file.
func (r *Repo) describedBefore() (string, error) {
	for i := 0; ; i++ {
		touched, err := r.git.LastChange(r.records[i].Base, clusters)
		if err != nil || i+1 == len(r.records) {
			return touched.Hash, err
		}

		// If the previous rollout was rolled back, its fleet file does not run, and the search goes on.
		switch before := r.records[i+1]; {
		case slices.Contains(r.after(before.Newest), touched.Hash): // rendered by hand since then
			return touched.Hash, nil
		case before.Reshapes:
			return cmp.Or(before.Reverted, before.Moved[len(before.Moved)-1].Commit), nil
		case before.Reverting == "":
			return before.Moved[0].Commit, nil
		}
	}
}
