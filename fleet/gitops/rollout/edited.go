package rollout

import (
	"fmt"
	"slices"
)

// holdEdited holds the moved clusters that follow a person's edit of their rendered files, such as an urgent repair or a
// git revert of the wave's commit. What runs there says nothing about the change, and a rollback would undo the edit.
func (j *Job) holdEdited(plan Plan, moved []Moved, seen map[string]Observation) {
	for _, m := range moved {
		for _, cluster := range plan.clusters(m) {
			observation := seen[cluster]
			edit := j.Repo.editOf(m, observation.Fetched)
			if !observation.Known || edit == "" {
				continue
			}

			observation.Known = false
			observation.Held = true
			observation.Why = fmt.Sprintf("commit %s has changed the files of its wave on the branch %s; "+
				"revert that commit to go on, or end the rollout with another fleet file or barrage fleet rollback", short(edit), j.Repo.Branch)
			seen[cluster] = observation
		}
	}
}

// editOf returns the commit since which a revision's files have differed from those of a wave. It is empty if they do
// not differ, or if the revision is older than the wave.
func (r *Repo) editOf(m Moved, revision string) (edit string) {
	for _, commit := range r.commitsAfter(m.Commit) {
		switch {
		case slices.Contains(m.Revisions, r.revision(commit)):
			edit = ""
		case edit == "":
			edit = commit
		}

		if r.revision(commit) == revision {
			return edit
		}
	}
	return ""
}
