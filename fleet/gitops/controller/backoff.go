package controller

import (
	"cmp"
	"errors"
	"time"

	"github.com/barrage-im/barrage/fleet/gitops/gitrepo"
)

// maxBackoff is the longest pause after a failure. It is also how long a repair outside Git may go unnoticed.
const maxBackoff = time.Minute

// backoff lengthens the pauses between a watcher's steps while they fail.
type backoff struct {
	every time.Duration // the usual pause

	problem     error     // the last failure; nil: there is none
	heads       [2]string // of the repository at that time
	failedAt    time.Time
	fetchFailed bool
	pause       time.Duration // after the next failure
}

// A stepResult is the outcome of one step.
type stepResult struct {
	waits   string
	err     error
	pushErr error // a step that waits may have hidden it
	heads   [2]string
}

// next returns the pause after a step.
func (b *backoff) next(step stepResult, now time.Time) time.Duration {
	// It is no failure that another commit was pushed first.
	if errors.Is(step.pushErr, gitrepo.ErrConflict) && step.heads != b.heads {
		step.pushErr = nil
	}
	failure := cmp.Or(step.err, step.pushErr)

	// A retry may take several steps until it fails again, so one that only waits proves little.
	recovered := failure == nil && (step.waits == "" || b.fetchFailed || now.Sub(b.failedAt) > 2*maxBackoff)
	if recovered || step.heads != b.heads {
		*b = backoff{every: b.every, heads: step.heads}
	}
	if failure == nil {
		return b.every
	}
	b.problem = failure
	b.failedAt = now
	b.fetchFailed = step.pushErr == nil && errors.Is(failure, gitrepo.ErrUnreachable)

	// A rollout is still supervised while a newer fleet file is rejected.
	if step.waits != "" && step.pushErr == nil {
		return b.every
	}

	pause := max(b.pause, b.every)
	b.pause = min(2*pause, maxBackoff)
	return pause
}
