package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// pausedFile pauses every rollout while it exists. Its content is the reason.
const pausedFile = "fleet/paused"

// Paused returns why rollouts are paused; empty if they are not. They are also paused
// if the file exists but cannot be read.
func (r *Repo) Paused() string {
	why, err := os.ReadFile(filepath.Join(r.dir, filepath.FromSlash(pausedFile)))
	if errors.Is(err, fs.ErrNotExist) {
		return ""
	}
	if err != nil {
		return fmt.Sprintf("%s cannot be read: %v", pausedFile, err)
	}
	return cmp.Or(strings.TrimSpace(string(why)), "no reason is given")
}

// Pause stops every rollout, by one commit.
func (r *Repo) Pause(ctx context.Context, reason string) (commit string, err error) {
	return r.Commit(ctx, Change{Folders: []string{pausedFile}, Files: map[string][]byte{pausedFile: []byte(reason + "\n")}, Subject: "fleet: rollouts are paused", Body: reason})
}

// Resume lets rollouts continue. It returns ErrNothing if they were not paused.
func (r *Repo) Resume(ctx context.Context) (commit string, err error) {
	return r.Commit(ctx, Change{Folders: []string{pausedFile}, Subject: "fleet: rollouts are resumed"})
}
