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

// FleetFiles returns the distinct versions of the fleet file in the history of a commit. First come those that
// were rolled out, the newest first. They are followed by those that were committed but may never have run.
// If signatures are checked, it leaves out versions that are in no signed commit.
func (r *Repo) FleetFiles(commit string) (texts [][]byte, err error) {
	if texts, err = r.reshapedWithoutFiles(commit); err != nil {
		return nil, err
	}

	// Walk back through the commits that changed the rendered files, and then through those that changed the fleet file.
	for _, watchedPath := range []string{clusters, FleetFile} {
		searchFrom := commit
		for n := 0; searchFrom != "" && n < gitrepo.MaxHistory; n++ {
			lastChange, err := r.git.LastChange(searchFrom, watchedPath)
			if err != nil {
				return nil, err
			}

			text, err := r.Show(lastChange.Hash, FleetFile)
			if err != nil && !errors.Is(err, fs.ErrNotExist) {
				return nil, err
			}
			listed := slices.ContainsFunc(texts, func(t []byte) bool { return bytes.Equal(t, text) })
			if err == nil && !listed && r.approved(lastChange.Hash) {
				texts = append(texts, text)
			}
			searchFrom = lastChange.Parent()
		}
	}
	return texts, nil
}

// reshapedWithoutFiles looks in the history of a commit for the newest completed reshaping (see Record.Reshapes)
// whose last step came after the last change of the rendered files. It returns that one fleet file, or nothing.
// A change of placements alters no rendered file, so FleetFiles would not otherwise see that it was rolled out.
func (r *Repo) reshapedWithoutFiles(commit string) (texts [][]byte, err error) {
	rendered, err := r.git.LastChange(commit, clusters)
	if err != nil {
		return nil, err
	}

	afterRendering := r.commitsAfter(rendered.Hash)
	afterCommit := r.commitsAfter(commit)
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

// approved reports whether a commit is trusted, or is followed by a trusted commit with the same fleet file.
func (r *Repo) approved(commit string) bool {
	return r.trusted(commit) || slices.ContainsFunc(r.commitsAfter(commit), func(later string) bool {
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
	for _, c := range append([]string{commit}, r.commitsAfter(commit)...) {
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

// commitsAfter returns the commits of the branch that are not in the history of a commit, the oldest first.
func (r *Repo) commitsAfter(commit string) (later []string) {
	// The log has the newest commit first, so each ancestor is marked before the loop reaches it.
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
	// r.records has the newest rollout first, so records[i+1] is the one before records[i].
	for i := 0; ; i++ {
		lastRendering, err := r.git.LastChange(r.records[i].Base, clusters)
		if err != nil || i+1 == len(r.records) {
			return lastRendering.Hash, err
		}

		// If the previous rollout was rolled back, its fleet file does not run, and the search goes on.
		switch previous := r.records[i+1]; {
		case slices.Contains(r.commitsAfter(previous.Newest), lastRendering.Hash): // rendered by hand since then
			return lastRendering.Hash, nil
		case previous.Reshapes:
			return cmp.Or(previous.Reverted, previous.Moved[len(previous.Moved)-1].Commit), nil
		case previous.Reverting == "":
			return previous.Moved[0].Commit, nil
		}
	}
}
