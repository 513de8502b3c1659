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
	lastEdit := func(commit string) (gitrepo.Commit, error) { return r.git.LastChange(commit, FleetFile) }
	for _, search := range []func(string) (gitrepo.Commit, error){r.lastRendering, lastEdit} {
		searchFrom := commit
		for n := 0; searchFrom != "" && n < gitrepo.MaxHistory; n++ {
			lastChange, err := search(searchFrom)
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
	rendered, err := r.lastRendering(commit)
	if err != nil {
		return nil, err
	}

	afterRendering := r.commitsAfter(rendered.Hash)
	afterCommit := r.commitsAfter(commit)
	for _, rec := range r.records {
		step := rec.lastMove()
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

// Revisions returns a commit and the later ones at which folders are the same apart from raised capacity, as Flux names them.
func (r *Repo) Revisions(commit string, folders []string) (list []string, err error) {
	list = []string{r.revision(commit)}

	reference := commit // the newest commit that has given the folders an accepted content
	for _, c := range r.commitsAfter(commit) {
		if slices.ContainsFunc(r.raises, func(o raise) bool { return o.commit == c && slices.Contains(list, r.revision(o.parent)) }) {
			reference = c
		}

		same, err := r.git.Same(reference, c, folders...)
		if err != nil {
			return nil, err
		}
		if same {
			list = append(list, r.revision(c))
		}
	}
	return list, nil
}

// revision returns Flux's name for a commit of the clusters' branch.
func (r *Repo) revision(commit string) string { return r.Branch + "@sha1:" + commit }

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

// An Origin says where the rendered files of a commit come from. Raised capacity does not count, and neither
// do rollouts whose rollback has begun.
type Origin struct {
	FleetFile []byte  // from which they were made; nil if the repository does not have it
	Rollout   *Record // that brought them; nil: they were committed without waves
	Previous  string  // the commit before they were brought; empty if there is none

	commit string // that has FleetFile
}

// Origin returns the origin of a commit's rendered files. It ignores a rollout that has gone on after that commit.
// With one branch, the commit itself may already have a newer fleet file.
func (r *Repo) Origin(commit string) (o Origin, err error) {
	rendering, err := r.lastRendering(commit)
	if err != nil {
		return o, err
	}

	later := r.commitsAfter(commit)
	i := slices.IndexFunc(r.records, func(rec *Record) bool { return !slices.Contains(later, rec.Newest) })
	if i < 0 || slices.Contains(r.commitsAfter(r.records[i].Newest), rendering.Hash) {
		o = Origin{Previous: rendering.Parent(), commit: rendering.Hash}
	} else {
		switch rec := r.records[i]; {
		case rec.Reshapes:
			// With one branch, later steps have whatever image automation has written in the meantime.
			o = Origin{Rollout: rec, Previous: rec.Base, commit: cmp.Or(rec.Reverted, rec.goal)}
		case rec.Reverting == "":
			o = Origin{Rollout: rec, Previous: rec.Base, commit: rec.Moved[0].Commit}
		default:
			return r.Origin(rec.Base)
		}
	}

	o.FleetFile, err = r.Show(o.commit, FleetFile)
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return o, err
}

// lastRendering returns the last commit up to the given one that changed the rendered files to those of its fleet file.
func (r *Repo) lastRendering(commit string) (gitrepo.Commit, error) {
	last, err := r.git.LastChange(commit, clusters)
	if err == nil && slices.ContainsFunc(r.raises, func(c raise) bool { return c.commit == last.Hash && c.partial }) {
		return r.lastRendering(last.Parent())
	}
	return last, err
}
