package cmd

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/barrage-im/barrage/fleet/change"
	"github.com/barrage-im/barrage/fleet/rollout"
	"github.com/barrage-im/barrage/fleet/spec"
)

// A runner rolls out one description: it plans, moves the waves, and reshapes the fleet.
type runner struct {
	o      rolloutFlags
	repo   *rollout.Repo
	f      *spec.Fleet
	text   []byte
	dir    string // of the description's file
	pushed bool   // the description comes from the repository
	undoes string // reason of a rollback
	logf   func(format string, args ...any)

	survey   *survey
	plan     *change.Plan // nil: a new one is needed
	shown    string       // the plan that was printed last
	observer *observer
	job      *rollout.Job // nil: no waves are left

	begun    bool      // the repository has the reshaping towards this description
	lastLine string    // the last line of the reshaping
	did      string    // its last action
	progress time.Time // when that was done first
}

// step acts once, and returns what it waits for; empty: there is nothing left to do.
func (r *runner) step(ctx context.Context) (waits string, err error) {
	if r.plan == nil {
		if err := r.prepare(ctx); err != nil {
			return "", err
		}
	}
	if r.job != nil {
		waits, err = r.job.Step(ctx)
		if waits != "" {
			return waits, err
		}
	}
	if err == nil && r.plan.Reshapes {
		r.close()
		waits, err = r.reshape(ctx)
		if errors.Is(err, rollout.ErrConflict) || errors.Is(err, rollout.ErrUnreachable) {
			waits, err = r.note(err.Error()), nil
		}
	}
	if waits == "" {
		r.plan = nil // a watcher goes on, and the repository may change
	}
	return waits, err
}

// prepare prints the plan, and returns its refusals.
func (r *runner) prepare(ctx context.Context) error {
	r.close()
	if err := r.refresh(ctx); err != nil {
		return err
	}
	plan, err := r.survey.plan(ctx)
	if err != nil {
		return err
	}
	if steps := fmt.Sprint(plan.Steps); steps != r.shown {
		r.shown = steps
		for _, line := range plan.Lines() {
			r.logf("%s", line)
		}
	}
	switch {
	case len(plan.Refused) > 0:
		return fmt.Errorf("nothing was rolled out: %w", plan.Refused)
	case r.undoes != "" && plan.Waves:
		return errors.New("the rollout also changed versions or settings, which have to go back in waves: restore the earlier description (git log fleet/fleet.yaml), and roll it out")
	case plan.Reshapes:
		if err := conflicts(ctx, r.f, r.o.Plan.Kubeconfig, func(string, error) {}); err != nil { // the plan names silent clusters
			return err
		}
	}
	if plan.Waves || !plan.Reshapes || r.survey.waves != nil {
		f, made := r.survey.Waves()
		if r.observer, err = r.o.observer(ctx, f); err != nil {
			return err
		}
		r.job = r.o.job(r.repo, r.observer, made, r.logf)
		if !r.pushed {
			r.job.Text, r.job.Dir = r.text, r.dir
		}
	}
	r.plan, r.begun = plan, false
	return nil
}

// refresh makes a new survey if the clone has another commit.
func (r *runner) refresh(ctx context.Context) error {
	head, err := r.repo.Head(ctx)
	if err == nil && (r.survey == nil || r.survey.head != head) {
		r.survey, err = r.o.Plan.survey(ctx, r.repo, r.f)
	}
	return err
}

// note prints a line unless it was the last one, and returns it.
func (r *runner) note(line string) string {
	if line != r.lastLine {
		r.logf("%s", strings.TrimSpace(line))
	}
	r.lastLine = line
	return line
}

// rows returns the state of the clusters. It reads them unless the last step has done so.
func (r *runner) rows(ctx context.Context) (rows []row) {
	if r.observer == nil || r.observer.rows == nil {
		return readClusters(ctx, r.f, r.o.Plan.Kubeconfig)
	}
	rows, r.observer.rows = r.observer.rows, nil
	return rows
}

// close ends what the waves needed.
func (r *runner) close() {
	if r.observer != nil {
		r.observer.close()
	}
	if r.job != nil {
		r.o.Again = r.job.Again // it applies only once
	}
	r.observer, r.job = nil, nil
}
