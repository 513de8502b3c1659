package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"
)

// ErrIncomplete means that a rollback has made no progress for too long. It can be continued.
var ErrIncomplete = errors.New("the rollback is not complete")

// A Rollback brings the clusters back to the files from before a rollout, but keeps the capacity that was raised
// since. Everything but the core nodes goes back at once. They follow as their quorums allow.
type Rollback struct {
	*Fleet
	ID        string // of the rollout to undo
	Evidence  string // the reason for the rollback; one that has already begun keeps its recorded reason
	Withdrawn bool   // the version has not failed

	ImageReverted bool // Record.ImageReverted
	ByHand        bool // Record.ByHand

	unproven bool      // Record.Unproven
	retried  bool      // Record.Retried
	began    time.Time // when this process took its first step
}

// Step acts once, and returns what it waits for; empty: the clusters run the old version.
func (b *Rollback) Step(ctx context.Context) (waits string, err error) { return b.run(ctx, b.step) }

func (b *Rollback) step(ctx context.Context) (waits string, err error) {
	if len(b.Repo.records) == 0 || b.Repo.records[0].ID != b.ID {
		return "", fmt.Errorf("%w; see barrage fleet history", ErrUnderWay)
	}

	rec := b.Repo.records[0]
	if rec.Reverted != "" {
		return "", nil
	}

	b.began = cmp.Or(b.began, b.Now())
	folders, err := b.folders(rec)
	if err != nil {
		return "", err
	}

	// First restore the files, and then wait until the clusters run them.
	seen := b.Observe(ctx, nil)
	if !rec.Restored {
		waits, err = b.restore(ctx, rec, folders, seen)
	} else {
		waits, err = b.pending(rec, folders, seen)
		if err == nil && waits == "" {
			return "", b.complete(ctx, rec, folders)
		}
		if err == nil {
			waits, err = b.replaceOutdated(ctx, waits, seen)
		}
	}
	if err != nil {
		return "", err
	}

	rec = b.Repo.records[0] // a commit above has replaced the record

	// Flux verifies only the newest commit. If an unsigned one has followed ours, a new signed commit unblocks Flux.
	// Otherwise give up once the timeout has passed both since this process began and since the last commit.
	if b.Repo.hidden(rec.Newest) {
		err = b.commit(ctx, rec, progress(rec.Restored), Change{Subject: "fleet: sign the rollback of " + rec.Title + " again"})
	} else if now := b.Now(); min(now.Sub(b.began), now.Sub(rec.Updated)) > b.Timeout {
		err = fmt.Errorf("%w: %s; barrage fleet rollback continues it. It began because of:\n%s", ErrIncomplete, waits, rec.Evidence)
	}
	if err != nil {
		return "", err
	}
	return "rolling back " + rec.Title + ": " + waits, nil
}

// progress returns Trailers.End for a rollback that has not ended.
func progress(restored bool) string {
	if restored {
		return endRestored
	}
	return endReverting
}

// folders returns the folders of the clusters that a rollout has changed, in the order of the changes.
func (b *Rollback) folders(rec *Record) (folders []string, err error) {
	for _, commit := range slices.Backward(b.Repo.log()) {
		if commit.Hash != rec.Done && !slices.ContainsFunc(rec.Moved, func(m Moved) bool { return m.Commit == commit.Hash }) {
			continue
		}

		names, err := b.Repo.git.Changed(commit.Parent(), commit.Hash)
		if err != nil {
			return nil, err
		}
		for _, name := range names {
			// A cluster's files are below clusters/REGION/CLUSTER/.
			if parts := strings.Split(name, "/"); parts[0] == clusters && len(parts) > 3 && !inside(folders, name) {
				folders = append(folders, path.Join(parts[:3]...))
			}
		}
	}
	return folders, nil
}

func clusterNames(folders []string) string {
	var names []string
	for _, folder := range folders {
		names = append(names, path.Base(folder))
	}
	return cmp.Or(strings.Join(names, ", "), "no cluster")
}

// restoreFleetFile makes a change bring back the fleet file from before the rollout. With a single
// branch, people edit that same file. It is then restored only if it has failed and nobody has changed it since.
func (b *Rollback) restoreFleetFile(rec *Record, c *Change) error {
	r := b.Repo
	if r.TwoBranches() {
		c.Copies[FleetFile] = rec.Base
		return nil
	}

	if same, err := r.git.Same(rec.Moved[0].Commit, r.Head(), FleetFile); err != nil || !same || b.Withdrawn {
		return err
	}

	// A fleet file from before a raise would ask for the lower capacity again.
	before, err := r.Origin(rec.Base)
	if err == nil && before.FleetFile != nil && r.trusted(before.commit) && len(r.raisesAfter(before.commit)) == 0 {
		c.Copies[FleetFile] = before.commit
	}
	return err
}

// pending says why a cluster does not run the restored files yet; empty if all do.
func (b *Rollback) pending(rec *Record, folders []string, seen map[string]Observation) (string, error) {
	for _, folder := range folders {
		cluster := path.Base(folder)
		o, observed := seen[cluster]
		existedBefore, err := b.Repo.git.Has(rec.Base, folder)
		if err != nil {
			return "", err
		}
		if !existedBefore || !observed {
			continue
		}

		current, err := b.Repo.Current(folder)
		if err != nil {
			return "", err
		}
		o.Gate.Known = true // the old version does not have to pass a gate
		if why, _ := unready(cluster, current, o); why != "" {
			if o.CutOff != "" {
				why = cluster + ": Flux cannot fetch: " + o.CutOff + "; " + cutOffRemedy
			}
			if !o.Known {
				why += "; if it is gone for good, remove it from the fleet file, and run barrage fleet rollout with --lost " + cluster
			}
			return why, nil
		}
	}
	return "", nil
}

// commit pushes one step of the rollback. end is the value for Trailers.End.
func (b *Rollback) commit(ctx context.Context, rec *Record, end string, c Change) error {
	if rec.Reverting != "" { // a rollback that has begun keeps its reason
		b.Evidence = rec.Evidence
		b.Withdrawn = !rec.Failed
	}

	c.Body = b.Evidence
	c.Trailers = rec.ending(end, cause(b.Withdrawn))
	if b.unproven || rec.Unproven {
		c.Cause = causeUnproven
	}
	c.Retried = b.retried && rec.Reverting == ""
	c.ByHand = b.ByHand && rec.Reverting == ""
	c.ImageReverted = b.ImageReverted && rec.Reverting == ""
	if _, err := b.Repo.Commit(ctx, c); err != nil {
		return fmt.Errorf("roll back %s: %w\n%s", rec.Title, err, b.Evidence)
	}
	return nil
}

func cause(withdrawn bool) string {
	if withdrawn {
		return causeWithdrawn
	}
	return causeFailed
}
