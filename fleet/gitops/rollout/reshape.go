package rollout

import (
	"context"
	"time"
)

// UnderWay returns the waves and the change of members or disks that still have files to change. Each may be nil.
func (r *Repo) UnderWay() (waves, reshape *Record, err error) {
	records, err := r.Rollouts()
	for i, rec := range records {
		switch {
		case !rec.UnderWay(), rec.Restored:
			// This rollout has no files left to change.
		case rec.Reshapes && reshape == nil:
			reshape = rec
		case i == 0:
			waves = rec
		}
	}
	return waves, reshape, err
}

// CommitStep commits a step of the change of members or disks that is under way, or begins one.
func (r *Repo) CommitStep(ctx context.Context, c Change, last bool, now time.Time) (commit string, err error) {
	if err := r.confirm(ctx); err != nil {
		return "", err
	}
	_, rec, err := r.UnderWay()
	if err != nil {
		return "", err
	}

	c.Rollout = now.UTC().Format("20060102T150405Z") + "-" + short(r.Head())
	if rec != nil {
		c.Rollout = rec.ID
		c.Wave = len(rec.Moved)
	} else if last {
		return r.Head(), nil // another process has ended it
	}

	// Each step is recorded as one more wave.
	c.Reshapes = true
	c.Waves = c.Wave + 1
	if last {
		c.End = endDone
	}
	return r.Commit(ctx, c)
}
