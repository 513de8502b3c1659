package rollout

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/barrage-im/barrage/fleet/gitops/gitrepo"
)

// ErrOutdated means that the local fleet file lacks a change that is in the repository.
var ErrOutdated = errors.New("the repository's fleet file has changed since yours: run git pull, then check yours again")

// SameFunc reports whether two fleet files ask for the same rollout. The second may have more capacity.
// It fails if the second is invalid.
type SameFunc func(a, b []byte) (bool, error)

// Wanted returns the fleet file that Git asks for, or ErrUnsigned.
func (r *Repo) Wanted() ([]byte, error) {
	if err := r.verifySource(FleetFile); err != nil {
		return nil, err
	}
	return r.Newest()
}

// Newest returns the source's fleet file, whether it is signed or not.
func (r *Repo) Newest() ([]byte, error) { return r.Show(r.heads[r.Source], FleetFile) }

func (r *Repo) verifySource(path string) error {
	unsigned, err := r.unsigned(r.Source)
	if err != nil {
		return err
	}
	return unsigned.refuse(r.git, path)
}

// wants reports whether Git asks for a fleet file. With an error, it is not known what Git asks for.
func (r *Repo) wants(text []byte, same SameFunc) (bool, error) {
	wanted, err := r.Wanted()
	if err != nil {
		return false, err
	}
	return same(text, wanted)
}

// Describing returns the fleet file of a rollout; nil if the repository does not have it.
func (r *Repo) Describing(rec *Record) []byte {
	text, _ := r.Show(rec.Moved[0].Commit, FleetFile) // nil after an error
	return text
}

// rollbackWait is how long the next fleet file waits for clusters to run restored files. The
// old version may never be ready again, and the next fleet file may be its fix.
const rollbackWait = 15 * time.Minute

// Next returns the fleet file that a watching process should work on: that of an unfinished rollout, or else the one
// that Git asks for. If the latter is unsigned or invalid during a rollout, Next returns both that error and the
// rollout's fleet file, so that the rollout can still be watched and rolled back.
func (r *Repo) Next(same SameFunc, now time.Time) (text []byte, rejected error) {
	rec := r.Unfinished()
	if rec == nil {
		return r.Wanted()
	}

	text = r.Describing(rec)
	stillWanted, err := r.wants(text, same)

	// Clusters that were failing before the rollout will not become ready with the restored files.
	waitedEnough := rec.Restored && (anyFailedBefore(rec.Moved) || now.Sub(rec.Updated) > rollbackWait)
	if err == nil && (stillWanted || text == nil || waitedEnough) {
		return r.Wanted()
	}
	return text, err
}

// CopySecrets brings the source's encrypted Secrets to the clusters' branch.
func (r *Repo) CopySecrets(ctx context.Context) error {
	source := r.heads[r.Source]
	if same, err := r.git.Same(source, r.Head(), secrets); err != nil || same {
		return err
	}

	if err := r.verifySource(secrets); err != nil {
		return err
	}
	_, err := r.Commit(ctx, Change{Subject: "fleet: copy the secrets of " + short(source), Copies: map[string]string{secrets: source}})
	return err
}

// CheckUpToDate returns ErrOutdated if the fleet file would undo another user's
// change. It can only detect this if dir is in a clone of the repository.
func (r *Repo) CheckUpToDate(ctx context.Context, text []byte, dir string) error {
	if now, err := r.Show(r.Head(), FleetFile); err != nil || bytes.Equal(now, text) {
		return nil //nolint:nilerr // there is no change to undo
	}

	newest, err := r.git.LastChange(r.Head(), FleetFile)
	if err != nil {
		return err
	}

	// If dir has the oldest known commit, it is a clone of this repository. It must then have the newest change too.
	oldest := r.log()[len(r.log())-1]
	inClone := gitrepo.CheckedOut(ctx, dir, oldest.Hash)
	if inClone && !gitrepo.CheckedOut(ctx, dir, newest.Hash) {
		return fmt.Errorf("%w (%s)", ErrOutdated, short(newest.Hash))
	}
	return nil
}

// Fork pushes a change to a new branch, and then to the clusters' branch.
func (r *Repo) Fork(ctx context.Context, c Change, branch string) (commit string, err error) {
	if _, err := r.git.Fetch(ctx, branch); err == nil {
		return "", fmt.Errorf("the branch %s exists; choose another name, or delete it if an earlier attempt has left it", branch)
	} else if !errors.Is(err, gitrepo.ErrNoBranch) {
		return "", err
	}
	return r.commit(ctx, c, r.Branch, branch)
}
