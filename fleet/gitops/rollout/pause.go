package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
)

// pausedFile pauses every rollout while the source branch has it. Its content is the reason.
const pausedFile = "fleet/paused"

// Paused returns why rollouts are paused; empty if they are not. They are also paused
// if the file exists but cannot be read.
func (r *Repo) Paused() string {
	why, err := r.Show(r.heads[r.Source], pausedFile)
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
	return r.commit(ctx, Change{Folders: []string{pausedFile}, Files: map[string][]byte{pausedFile: []byte(reason + "\n")}, Subject: "fleet: rollouts are paused", Body: reason}, r.Source)
}

// Resume lets rollouts continue. It returns ErrNothing if they were not paused.
func (r *Repo) Resume(ctx context.Context) (commit string, err error) {
	return r.commit(ctx, Change{Folders: []string{pausedFile}, Subject: "fleet: rollouts are resumed"}, r.Source)
}
