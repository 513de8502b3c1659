package cmd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/barrage-im/barrage/fleet/gitops/rollout"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
)

// A watcher rolls out every new fleet file in the repository.
type watcher struct {
	o       rolloutFlags
	repo    *rollout.Repo
	logf    func(format string, args ...any)
	metrics *metrics
	cluster string // in which it runs as the controller; empty: none

	runner  *runner   // of the current fleet file
	settled [2]string // heads at which there was nothing left to do
	verdict error     // why the fleet file at settled is not rolled out
	idle    time.Time // when it last waited for nothing, or was paused
}

// watch runs a watcher with an ops listener.
func (o rolloutFlags) watch(ctx context.Context, repo *rollout.Repo, c *cli.Call) error {
	ops.StayUp() // SIGHUP needs no action: all files are read again anyway

	log := ops.DefaultLog()
	if c.JSON {
		log.Format = "json"
	}
	status, err := ops.Start(o.Ops, ops.NewLogger(c.Out, log))
	if err != nil {
		return err
	}
	defer func() { _ = status.Close() }() // a scrape may be running

	w := &watcher{o: o, repo: repo, logf: logf(c), metrics: &metrics{}}
	status.Registry().MustRegister(w.metrics)
	status.SetReady("rollout", nil)
	w.run(ctx)
	return nil
}

// run runs until ctx ends. It logs errors once, and retries.
func (w *watcher) run(ctx context.Context) {
	defer w.closeRunner()

	logged := ""
	for ctx.Err() == nil {
		waits, err := w.step(ctx)
		if ctx.Err() != nil {
			return
		}
		w.metrics.show(w.report(ctx, waits, err))

		if err == nil {
			logged = ""
		} else if err.Error() != logged {
			logged = err.Error()
			w.logf("%s", logged)
		}

		select {
		case <-ctx.Done():
		case <-time.After(w.o.Every):
		}
	}
}

func (w *watcher) closeRunner() {
	if w.runner != nil {
		w.runner.close()
		w.o.Again = w.runner.o.Again
	}
	w.runner = nil
	w.settled = [2]string{}
}

func (w *watcher) step(ctx context.Context) (waits string, err error) {
	if err := w.repo.Fetch(ctx); err != nil {
		return "", err
	}

	text, rejected := w.repo.Next(sameRollout, time.Now())
	if text == nil {
		return "", rejected
	}
	if err := w.load(text); err != nil {
		return "", err
	}

	copyErr := w.repo.CopySecrets(ctx)
	rejected = cmp.Or(rejected, copyErr)

	// Once there is nothing left to do, only a new commit can change that.
	heads := w.repo.Heads()
	if heads == w.settled {
		return "", cmp.Or(rejected, w.verdict)
	}

	waits, err = w.runner.step(ctx)
	finished := err == nil && waits == ""
	if finished || isVerdict(err) {
		w.settled = heads // a commit by this step changes the heads, so one more step follows
		w.verdict = err
	}
	return waits, cmp.Or(err, rejected)
}

// isVerdict reports whether an error holds until the repository changes.
func isVerdict(err error) bool {
	return errors.Is(err, rollout.ErrReverted) || errors.Is(err, rollout.ErrLevel)
}

// load makes the runner of a fleet file.
func (w *watcher) load(text []byte) error {
	if w.runner != nil && bytes.Equal(text, w.runner.text) {
		return nil
	}

	f, err := spec.Parse(rollout.FleetFile, text)
	switch {
	case err != nil:
		return err
	case f.Git.Branch != w.repo.Branch || f.Git.Source() != w.repo.Source:
		return fmt.Errorf("the fleet file is for the source %s and the branch %s, but this process follows %s and %s; correct git.source_branch and git.branch, or start it again",
			f.Git.Source(), f.Git.Branch, w.repo.Source, w.repo.Branch)
	case w.cluster != "" && f.Controller.Cluster != w.cluster:
		return fmt.Errorf("controller.cluster is no longer %s, and the controller cannot move or remove itself; run barrage fleet rollout", w.cluster)
	case w.cluster != "" && f.Git.Signers != "" && w.o.Plan.Remote.Sign == "": // Flux would reject the rollback too
		return errors.New("the fleet file has git.signers, but this controller has no key to sign with; create its Secrets, and run barrage fleet rollout with --sign")
	}

	w.closeRunner()
	w.runner = &runner{o: w.o, repo: w.repo, f: f, text: text, logf: w.logf, watching: true}
	if w.cluster != "" && f.Controller.SkipImageCheck { // its flag comes only with a rollout, which the check may refuse
		w.runner.o.Unchecked = true
	}
	return nil
}

// report returns the state after a step.
func (w *watcher) report(ctx context.Context, waits string, err error) (s fleetState) {
	s.paused = w.repo.Paused() != ""
	s.rejected = err != nil && !errors.Is(err, rollout.ErrIncomplete)

	var updated time.Time
	if records, _ := w.repo.Rollouts(); len(records) > 0 { // the step reports the error
		s.newest = records[0]
		updated = s.newest.Updated

		// With one branch, the rollback has also reverted the fleet file, so nobody would hear of it.
		failedRecently := s.newest.Failed && time.Since(updated) < time.Hour
		if failedRecently && !w.repo.TwoBranches() {
			s.rejected = true
		}
	}

	// Time in which the watcher is paused or has nothing to do does not count as being stuck.
	if s.paused || !s.newest.UnderWay() && (waits == "" || w.idle.IsZero()) {
		w.idle = time.Now()
	}
	if w.runner == nil {
		return s
	}
	s.stuck = min(time.Since(w.idle), time.Since(updated)) > stuckAfter(w.runner.f, s.newest)

	// The runner may have an older fleet file, but the clusters are compared with the newest.
	s.rows = w.runner.rows(ctx)
	if text, err := w.repo.Newest(); err == nil {
		if wanted, err := spec.Parse(rollout.FleetFile, text); err == nil {
			for i := range s.rows {
				s.rows[i].Desired = wanted.Version.Image + "@" + wanted.Version.Digest
			}
		}
	}
	return s
}

// stuckAfter returns how long a rollout may go without a commit. A restart repeats a soak.
func stuckAfter(f *spec.Fleet, rec *rollout.Record) time.Duration {
	if !rec.UnderWay() || rec.Reshapes || rec.Reverting != "" {
		return waveTimeout(f)
	}

	wavesMoved := min(len(rec.WaveTimes()), len(f.Waves))
	return waveTimeout(f) + 2*f.Waves[wavesMoved-1].Soak
}
