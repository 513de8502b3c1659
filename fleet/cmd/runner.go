package cmd

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/barrage-im/barrage/fleet/gitops/change"
	"github.com/barrage-im/barrage/fleet/gitops/rollout"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
)

// errOldPlan stops a first wave whose files were made from an older commit. They have the nodes and
// disks of that commit, so they could undo what another process has done since.
var errOldPlan = errors.New("the repository has changed; planning again")

// A runner rolls out one fleet file: it plans, moves the waves, and reshapes the fleet.
type runner struct {
	o              rolloutFlags
	repo           *rollout.Repo
	f              *spec.Fleet
	text           []byte
	dir            string // of the fleet file; empty: it comes from the repository
	watching       bool
	rollbackReason string // reason of a rollback
	logf           func(format string, args ...any)

	survey   *survey
	plan     *change.Plan // nil: a new one is needed
	shown    string       // the plan that was printed last
	observer *observer
	job      *rollout.Job // nil: no waves are left
	checked  bool         // the clusters and the registry are ready for the first wave

	begun      bool      // the repository has the reshaping towards this fleet file
	lastLine   string    // the last line of the reshaping
	lastAction string    // its last action
	progress   time.Time // when that was done first
}

// step acts once, and returns what it waits for; empty: there is nothing left to do.
func (r *runner) step(ctx context.Context) (waits string, err error) {
	if r.plan == nil {
		if err := r.prepare(ctx); err != nil {
			return "", err
		}
	}

	// The waves come first.
	if r.job != nil {
		waits, err = r.job.Step(ctx)
		if errors.Is(err, rollout.ErrStale) || errors.Is(err, errOldPlan) {
			r.plan = nil
			return r.note(err.Error()), nil
		}
		if waits != "" || r.job.Begun() { // after an error too, the job must keep its timers
			return waits, err
		}
	}

	if err == nil && len(r.plan.Refused) > 0 { // refuse has let only the unfinished waves pass
		r.plan = nil
		return r.note("the waves have ended; planning again"), nil
	}

	// Nodes, regions and disks change only after the waves.
	if err == nil && r.plan.Reshapes {
		r.close()
		waits, err = r.reshape(ctx)
		if rollout.Temporary(err) {
			waits = r.note(err.Error())
			err = nil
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
	if err := r.refresh(); err != nil {
		return err
	}
	plan, err := r.survey.plan(ctx)
	if err != nil {
		return err
	}

	// A watcher plans often, so a plan is printed only if its steps have changed.
	if steps := fmt.Sprint(plan.Steps); steps != r.shown {
		r.shown = steps
		for _, line := range plan.Lines() {
			r.logf("%s", line)
		}
	}

	if err := r.refuse(ctx, plan); err != nil {
		return err
	}

	// The job also commits a fleet file that needs neither waves nor a reshaping.
	if plan.Waves || !plan.Reshapes || r.survey.waves != nil {
		f, files := r.survey.Waves()
		if r.observer, err = r.o.observer(ctx, f); err != nil {
			return err
		}
		r.job = r.o.job(r.repo, r.observer, files, r.logf)
		r.job.Text = r.text
		r.job.Dir = r.dir
		r.job.Watching = r.watching
		r.job.Permit = r.permit
	}

	r.plan = plan
	r.begun = false
	r.checked = false
	return nil
}

// refuse returns why a plan cannot be carried out.
func (r *runner) refuse(ctx context.Context, plan *change.Plan) error {
	switch {
	case r.continues(): // it may have to be rolled back; permit stops its waves
	case len(plan.Refused) > 0:
		return fmt.Errorf("nothing was rolled out: %w", plan.Refused)
	case r.rollbackReason != "" && plan.Waves:
		return errors.New("the rollout also changed versions or settings, which have to go back in waves: restore the earlier fleet file (git log fleet/fleet.yaml), and roll it out")
	case plan.Reshapes:
		return conflicts(ctx, r.f, r.o.Plan.Kubeconfig, func(string, error) {}) // the plan names silent clusters
	}
	return nil
}

// continues reports whether the fleet file has an unfinished rollout.
func (r *runner) continues() bool {
	rec := r.repo.Unfinished()
	if rec == nil {
		return false
	}
	same, err := sameRollout(r.repo.Describing(rec), r.text)
	return err == nil && same
}

// permit returns why the next wave must not be moved. It is the job's Permit.
func (r *runner) permit(ctx context.Context, first bool) error {
	if first && r.survey.heads[0] != r.repo.Head() {
		return errOldPlan
	}

	// An unfinished rollout was continued in spite of refusals. Their cause may be gone by now.
	if len(r.plan.Refused) > 0 {
		plan, err := r.survey.plan(ctx)
		if err != nil {
			return err
		}
		r.plan = plan
		if len(plan.Refused) > 0 {
			return fmt.Errorf("no further wave is moved: %w", plan.Refused)
		}
	}

	if !first || r.checked {
		return nil
	}

	warned := map[string]bool{} // by cluster
	err := conflicts(ctx, r.observer.f, r.o.Plan.Kubeconfig, func(cluster string, err error) {
		if !warned[cluster] {
			r.logf("%s is not checked for conflicts: %v", cluster, err)
		}
		warned[cluster] = true
	})

	if err == nil && !r.o.Unchecked {
		err = pullable(ctx, r.f.Version, r.o.PlainHTTP)
	}
	r.checked = err == nil
	return err
}

// refresh makes a new survey if the clone has another commit.
func (r *runner) refresh() (err error) {
	if r.survey == nil || r.survey.heads != r.repo.Heads() {
		r.survey, err = r.o.Plan.survey(r.repo, r.f)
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

	rows = r.observer.rows
	r.observer.rows = nil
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

	r.observer = nil
	r.job = nil
}
