package rollout

import (
	"context"
	"time"
)

// UnderWay returns the waves and the change of members or disks that have not ended. Each may be nil.
func (r *Repo) UnderWay(ctx context.Context) (waves, reshape *Record, err error) {
	records, err := r.Rollouts(ctx)
	for i, rec := range records {
		switch {
		case !rec.UnderWay():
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
	_, rec, err := r.UnderWay(ctx)
	if err != nil {
		return "", err
	}
	c.Rollout = now.UTC().Format("20060102T150405Z") + "-" + short(r.readAt)
	if rec != nil {
		c.Rollout, c.Wave = rec.ID, len(rec.Moved)
	} else if last {
		return r.readAt, nil // another process has ended it
	}
	c.Reshapes, c.Empty, c.Waves = true, true, c.Wave+1
	if last {
		c.End = endDone
	}
	return r.Commit(ctx, c)
}
