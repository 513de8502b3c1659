package controller

import (
	"cmp"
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

// A Runner rolls out one fleet file: it plans, moves the waves, and reshapes the fleet.
type Runner struct {
	Options Options
	Repo    *rollout.Repo
	Fleet   *spec.Fleet
	Text    []byte // the text from which Fleet was parsed
	Dir     string // the local directory of the fleet file; empty if the file comes from the repository
	Logf    func(format string, args ...any)
	Survey  *Survey // compares Fleet with the repository; it is replaced if it is nil or out of date

	leftOut *barredError // set if Text has a fallback in place of the image that was asked for

	watching       bool   // a Watcher runs it
	rollbackReason string // set if it undoes a reshaping

	capacity         capacityRaiser
	plan             *change.Plan // nil: a new one is needed
	printedSteps     string       // the plan that was printed last
	observer         *observer
	job              *rollout.Job // nil: no waves are left
	firstWaveChecked bool         // the clusters and the registry are ready for the first wave

	probe        *probe    // nil unless a new region waits for its canary
	reshapeBegun bool      // the repository has recorded a reshaping towards this fleet file
	lastLine     string    // the line that note printed last
	lastAction   string    // the text of the reshaping's latest action
	lastProgress time.Time // when the reshaping last made progress
}

// Run takes steps until the fleet file is rolled out.
func (r *Runner) Run(ctx context.Context) error {
	defer r.close()

	// With two branches, only a fleet file that has been merged is rolled out.
	if r.Repo.TwoBranches() {
		r.Dir = ""
		if err := checkMerged(r.Repo, r.Text); err != nil {
			return err
		}
		if err := r.Repo.CopySecrets(ctx); err != nil {
			return err
		}
	}

	text, leftOut, err := chooseImage(r.Repo, r.Text, r.Options.Again)
	if err != nil {
		return err
	}
	if leftOut != nil {
		// If Git has this file already, committing it with the fallback would only make Flux write the image again.
		if committed, _ := r.Repo.Newest(); SameValues(committed, r.Text) { // nil after an error
			r.Dir = ""
		}

		r.Logf("%s", leftOut)
		r.leftOut = leftOut
		r.Text = text
		r.Fleet = parseEarlier(text)
		r.Survey = nil
	}

	return rollout.Repeat(ctx, r.Options.Every, r.Step)
}

// LeftOut returns an error if the fleet file is rolled out without its image.
func (r *Runner) LeftOut() error {
	if r.leftOut == nil {
		return nil
	}
	return r.leftOut
}

// Step acts once, and returns what it waits for; empty: there is nothing left to do.
func (r *Runner) Step(ctx context.Context) (waits string, err error) {
	raiseErr := r.raiseCapacity(ctx)
	switch {
	case raiseErr == nil:
		return r.step(ctx)
	case r.Repo.Unfinished() != nil && !errors.Is(raiseErr, rollout.ErrOutdated):
		// The error must not stop a rollout that may have to be rolled back.
		r.note(raiseErr.Error())
		waits, err = r.step(ctx)
		if r.watching {
			err = cmp.Or(err, raiseErr)
		}
		return waits, err
	case rollout.Temporary(raiseErr):
		_ = r.Repo.Fetch(ctx) // the next attempt reports an error
		return r.note(raiseErr.Error()), nil
	}
	return "", raiseErr
}

// raiseCapacity commits the capacity that the fleet file adds, which waits for no other step.
func (r *Runner) raiseCapacity(ctx context.Context) error {
	r.capacity.repo = r.Repo
	r.capacity.logf = r.Logf

	switch {
	case r.rollbackReason != "":
		return nil
	case r.Dir != "" && !r.capacity.hasLocal:
		return r.capacity.fromLocal(ctx, r.Text, r.Dir)
	case r.Dir != "" && !r.continues():
		return nil // Git has a local fleet file only from the first wave on
	}
	return r.capacity.fromGit(ctx)
}

// step moves the waves, and then reshapes the fleet.
func (r *Runner) step(ctx context.Context) (waits string, err error) {
	if r.plan == nil {
		if err := r.prepare(ctx); err != nil {
			return "", err
		}
	}

	// The waves come first.
	if r.job != nil {
		r.job.Amended = r.leftOut != nil
		waits, err = r.job.Step(ctx)
		if errors.Is(err, rollout.ErrStale) || errors.Is(err, errOldPlan) {
			r.plan = nil
			return r.note(err.Error()), nil
		}
		// Keep the plan while its waves are unfinished, even after an error. A new plan would create
		// a new job, whose timers start again.
		if waits != "" || r.job.Begun() {
			return waits, err
		}
	}

	// A plan with refusals was accepted only to finish the waves that were under way.
	if err == nil && len(r.plan.Refused) > 0 {
		r.plan = nil
		return r.note("the waves have ended; planning again"), nil
	}

	// Nodes, regions and disks change only after the waves.
	if err == nil && r.plan.Reshapes {
		r.closeWaves()
		waits, err = r.reshape(ctx)
		if rollout.Temporary(err) {
			waits = r.note(err.Error())
			err = nil
		}
	}

	if waits == "" {
		r.close()
		r.plan = nil // a watcher goes on, and the repository may change
	}
	return waits, err
}

// prepare makes and prints a plan, and creates the job for its waves. It returns an error if the plan is refused.
func (r *Runner) prepare(ctx context.Context) error {
	r.close()
	if err := r.refresh(); err != nil {
		return err
	}
	plan, barred, err := r.Survey.makePlan(ctx)
	if err != nil {
		return err
	}

	// A watcher plans often, so a plan is printed only if its steps have changed, and can be taken.
	if steps := fmt.Sprint(plan.Steps); steps != r.printedSteps && (barred == nil || r.Options.Again) {
		r.printedSteps = steps
		for _, line := range plan.Lines() {
			r.Logf("%s", line)
		}
	}

	if err := r.refuse(ctx, plan); err != nil {
		return err
	}

	// The job also commits a fleet file that needs neither waves nor a reshaping.
	if plan.Waves || !plan.Reshapes || r.Survey.waves != nil {
		f, files := r.Survey.Waves()
		if r.observer, err = r.Options.observer(r.Repo, f); err != nil {
			return err
		}
		r.job = r.Options.job(r.Repo, r.observer, files, r.Logf)
		r.job.Text = r.Text
		r.job.Dir = r.Dir
		r.job.Watching = r.watching
		r.job.Permit = r.permit
		r.job.Raise = r.capacity.follow
		r.job.History = r.Survey.history
		if r.continues() && r.Options.rendersAsBegun(r.Repo, r.job.Version) {
			r.job.Version = r.Repo.Unfinished().Version
		}
		r.observer.fleetFile = r.Text
	}

	r.plan = plan
	r.reshapeBegun = false
	r.firstWaveChecked = false
	return nil
}

// refuse returns why a plan cannot be carried out.
func (r *Runner) refuse(ctx context.Context, plan *change.Plan) error {
	switch {
	case r.continues():
		// An unfinished rollout is never refused here, because it may have to be rolled back.
		// If the plan has refusals, permit keeps further waves from moving.
	case len(plan.Refused) > 0:
		return fmt.Errorf("nothing was rolled out: %w", plan.Refused)
	case r.rollbackReason != "" && plan.Waves:
		return errors.New("the rollout also changed versions or settings, which have to go back in waves: restore the earlier fleet file (git log fleet/fleet.yaml), and roll it out")
	case plan.Reshapes:
		return CheckConflicts(ctx, r.Fleet, r.Options.Kubeconfig, func(string, error) {}) // the plan already lists unreachable clusters
	}
	return nil
}

// continues reports whether the fleet file has an unfinished rollout.
func (r *Runner) continues() bool { return continuesRollout(r.Repo, r.Text) }

func continuesRollout(repo *rollout.Repo, fleetFile []byte) bool {
	rec := repo.Unfinished()
	return rec != nil && isRolloutOf(repo, rec, fleetFile)
}

// isRolloutOf reports whether a fleet file asks for the same rollout as rec.
func isRolloutOf(repo *rollout.Repo, rec *rollout.Record, fleetFile []byte) bool {
	same, err := sameRollout(repo.Describing(rec), fleetFile)
	return err == nil && same
}

// permit returns why the next wave must not be moved. It is the job's Permit.
func (r *Runner) permit(ctx context.Context, firstWave bool) error {
	// heads[0] is the commit of the clusters' branch from which the plan was made.
	if firstWave && r.Survey.heads[0] != r.Repo.Head() {
		return errOldPlan
	}

	// An unfinished rollout was continued in spite of refusals. Their cause may be gone by now.
	if len(r.plan.Refused) > 0 {
		plan, _, err := r.Survey.makePlan(ctx)
		if err != nil {
			return err
		}
		r.plan = plan
		if len(plan.Refused) > 0 {
			return fmt.Errorf("no further wave is moved: %w", plan.Refused)
		}
	}

	if !firstWave || r.firstWaveChecked {
		return nil
	}

	warned := map[string]bool{} // by cluster
	err := CheckConflicts(ctx, r.observer.fleet, r.Options.Kubeconfig, func(cluster string, err error) {
		if !warned[cluster] {
			r.Logf("%s is not checked for conflicts: %v", cluster, err)
		}
		warned[cluster] = true
	})

	if err == nil && !r.Options.SkipImageCheck {
		err = checkPullable(ctx, r.Fleet.Version, r.Options.PlainHTTP)
	}
	r.firstWaveChecked = err == nil
	return err
}

// refresh makes a new survey if the clone has another commit.
func (r *Runner) refresh() (err error) {
	if r.Survey == nil || r.Survey.heads != r.Repo.Heads() {
		r.Survey, err = r.Options.Survey(r.Repo, r.Fleet)
	}
	return err
}

// note prints a line unless it was the last one, and returns it.
func (r *Runner) note(line string) string {
	if line != r.lastLine {
		r.Logf("%s", strings.TrimSpace(line))
	}
	r.lastLine = line
	return line
}

// takeRows returns the state of the clusters if the last step has read it, or else nil.
func (r *Runner) takeRows() (rows []ClusterStatus) {
	if r.observer == nil {
		return nil
	}

	rows = r.observer.rows
	r.observer.rows = nil
	return rows
}

// close ends all that runs between steps. The runner can still be used.
func (r *Runner) close() {
	r.closeWaves()
	r.closeProbe()
}

// closeWaves stops the observer, and discards the job of the waves.
func (r *Runner) closeWaves() {
	if r.observer != nil {
		r.observer.close()
	}
	if r.job != nil {
		// Again allows one retry of a version that was rolled back. If this job has used it, the next one must not.
		r.Options.Again = r.job.Again
	}

	r.observer = nil
	r.job = nil
}
