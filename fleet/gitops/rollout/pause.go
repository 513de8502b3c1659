package rollout

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"regexp"
	"strings"
)

// PausedFile pauses every rollout while the source branch has it. Its content is the reason.
const PausedFile = "fleet/paused"

// pauseName matches the names that mean the same as PausedFile. People type it from memory, and editors add an extension.
// Other names may mean something else: a script pause, a manual pause.md, or paused.off.
var pauseName = regexp.MustCompile(`(?i)^paused(\.txt|\.md)?$`)

// Paused returns why rollouts are paused; empty if they are not. They are also paused
// if the file exists but cannot be read.
func (r *Repo) Paused() string {
	files, _, err := r.pauseFiles()
	if err != nil {
		return fmt.Sprintf("%s cannot be read: %v", PausedFile, err)
	}

	var reasons []string
	for _, file := range files {
		reasons = append(reasons, r.pauseReason(file))
	}
	return strings.Join(reasons, "; ")
}

// pauseReason names the file unless it is PausedFile, because its author may not have meant to pause.
func (r *Repo) pauseReason(file string) string {
	text, err := r.Show(r.heads[r.Source], file)
	if err != nil {
		return fmt.Sprintf("%s cannot be read: %v", file, err)
	}

	reason := cmp.Or(strings.TrimSpace(string(text)), "no reason is given")
	if file != PausedFile {
		return file + ": " + reason
	}
	return reason
}

// PauseWarnings returns a text for each file that does not pause rollouts, although its name suggests it.
func (r *Repo) PauseWarnings() (warnings []string) {
	_, similar, _ := r.pauseFiles() // Paused reports the error
	for _, file := range similar {
		warnings = append(warnings, fmt.Sprintf("%s does not pause rollouts; if it should, rename it to %s", file, PausedFile))
	}
	return warnings
}

// pauseFiles returns the files and folders beside the fleet file that pause rollouts, and those that only have a similar name.
func (r *Repo) pauseFiles() (pausing, similar []string, err error) {
	folder := path.Dir(PausedFile)
	names, err := r.git.Names(r.heads[r.Source], folder)

	for _, name := range names {
		switch {
		case pauseName.MatchString(name):
			pausing = append(pausing, path.Join(folder, name))
		case strings.Contains(strings.ToLower(name), "pause"):
			similar = append(similar, path.Join(folder, name))
		}
	}
	return pausing, similar, err
}

// Pause stops every rollout, by one commit.
func (r *Repo) Pause(ctx context.Context, reason string) (commit string, err error) {
	return r.commit(ctx, Change{Folders: []string{PausedFile}, Files: map[string][]byte{PausedFile: []byte(reason + "\n")}, Subject: "fleet: rollouts are paused", Body: reason}, r.Source)
}

// Resume removes every file that pauses rollouts. It returns ErrNothing if they were not paused.
func (r *Repo) Resume(ctx context.Context) (commit string, err error) {
	files, _, err := r.pauseFiles()
	if err != nil {
		return "", err
	}
	return r.commit(ctx, Change{Folders: files, Subject: "fleet: rollouts are resumed"}, r.Source)
}
