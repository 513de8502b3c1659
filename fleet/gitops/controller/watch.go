package controller

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/barrage-im/barrage/fleet/gitops/rollout"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
)

// A Watcher rolls out every new fleet file in the repository.
type Watcher struct {
	Options Options
	Repo    *rollout.Repo
	Logf    func(format string, args ...any)
	Metrics *Metrics // gets the state after each step of Run
	Cluster string   // the cluster in which this process runs as the controller; empty: it is not the controller
	CanSign bool     // the controller has a key to sign commits with

	runner       *Runner   // of the current fleet file
	settledHeads [2]string // the repository's heads when there was last nothing left to do
	verdict      error     // why the fleet file at settledHeads is not rolled out
	lastIdle     time.Time // when the watcher last had nothing to wait for, or was paused
	reading      reading   // the last one of the clusters
	warnings     []string  // about the repository; they have been logged
}

// readingLasts is how long a reading of the clusters is good enough for the metrics. It is a usual scrape interval.
const readingLasts = 30 * time.Second

// A reading is the state of all clusters at one time.
type reading struct {
	rows  []ClusterStatus
	at    time.Time
	heads [2]string
}

// Run runs until ctx ends. It logs errors once, and retries with growing pauses.
func (w *Watcher) Run(ctx context.Context) {
	defer w.Reset()

	retries := backoff{every: w.Options.Every}
	logged := ""
	for ctx.Err() == nil {
		waits, err := w.Step(ctx)
		if ctx.Err() != nil {
			return
		}
		pause := retries.next(stepResult{waits: waits, err: err, pushErr: w.Repo.TakePushError(), heads: w.Repo.Heads()}, time.Now())
		w.Metrics.show(w.Report(ctx, waits, retries.problem))

		if retries.problem == nil {
			logged = ""
		} else if err != nil && err.Error() != logged {
			logged = err.Error()
			w.Logf("%s", logged)
		}

		w.awaitCommit(ctx, pause, !retries.fetchFailed)
	}
}

// awaitCommit returns after a pause. With poll, it returns as soon as the repository has a new commit, which may be the repair.
func (w *Watcher) awaitCommit(ctx context.Context, pause time.Duration, poll bool) {
	heads := w.Repo.Heads()
	for end := time.Now().Add(pause); ; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(min(w.Options.Every, time.Until(end))):
		}
		if !time.Now().Before(end) {
			return
		}

		// The next step reports an error.
		poll = poll && w.Repo.Fetch(ctx) == nil
		if w.Repo.Heads() != heads {
			return
		}
	}
}

// Reset ends the work on the current fleet file. The next step plans again.
func (w *Watcher) Reset() {
	if w.runner != nil {
		w.runner.close()
		w.Options.Again = w.runner.Options.Again // a retry that this runner has used is not granted again
	}
	w.runner = nil
	w.settledHeads = [2]string{}
}

// Step fetches the repository and acts once. It returns what it waits for; empty: nothing.
func (w *Watcher) Step(ctx context.Context) (waits string, err error) {
	if err := w.Repo.Fetch(ctx); err != nil {
		return "", err
	}
	w.logNewWarnings()

	// Next can return both a file and an error: an unfinished rollout continues even if a newer fleet file is rejected.
	text, rejected := w.Repo.Next(continuesIn(w.Repo), time.Now())
	if text == nil {
		return "", rejected
	}
	if w.Repo.Heads() != w.settledHeads {
		if err := w.choose(text); err != nil {
			return "", err
		}
	}

	copyErr := w.Repo.CopySecrets(ctx)
	rejected = cmp.Or(rejected, copyErr)

	// Once there is nothing left to do, only a new commit can change that.
	heads := w.Repo.Heads()
	if heads == w.settledHeads {
		return "", cmp.Or(rejected, w.verdict, w.runner.LeftOut())
	}

	waits, err = w.runner.Step(ctx)
	finished := err == nil && waits == ""
	if finished || isVerdict(err) {
		w.settledHeads = heads // a commit by this step changes the heads, so one more step follows
		w.verdict = err
	}
	return waits, cmp.Or(err, rejected, w.runner.LeftOut())
}

// logNewWarnings does not wait for the next plan, because whoever wants to pause a running rollout is watching the log.
func (w *Watcher) logNewWarnings() {
	warnings := w.Repo.PauseWarnings()
	for _, warning := range warnings {
		if !slices.Contains(w.warnings, warning) {
			w.Logf("%s", warning)
		}
	}
	w.warnings = warnings
}

// isVerdict reports whether an error persists until the repository changes.
func isVerdict(err error) bool {
	return errors.Is(err, rollout.ErrReverted) || errors.Is(err, rollout.ErrLevel)
}

// choose makes the runner for the fleet file that Git asks for.
func (w *Watcher) choose(asked []byte) error {
	again := w.Options.Again
	if w.runner != nil {
		again = w.runner.Options.Again
	}

	text, leftOut, err := chooseImage(w.Repo, asked, again)
	if err != nil {
		return err
	}
	if err := w.load(text); err != nil {
		return err
	}
	w.runner.leftOut = leftOut
	return nil
}

// load makes the runner of a fleet file.
func (w *Watcher) load(text []byte) error {
	if w.runner != nil && bytes.Equal(text, w.runner.Text) {
		return nil
	}

	f, err := spec.Parse(rollout.FleetFile, text)
	switch {
	case err != nil:
		return err
	case f.Git.Branch != w.Repo.Branch || f.Git.Source() != w.Repo.Source:
		return fmt.Errorf("the fleet file is for the source %s and the branch %s, but this process follows %s and %s; correct git.source_branch and git.branch, or start it again",
			f.Git.Source(), f.Git.Branch, w.Repo.Source, w.Repo.Branch)
	case w.Cluster != "" && f.Controller.Cluster != w.Cluster:
		return fmt.Errorf("controller.cluster is no longer %s, and the controller cannot move or remove itself; run barrage fleet bootstrap, or barrage fleet rollout to remove it", w.Cluster)
	case w.Cluster != "" && f.Git.Signers != "" && !w.CanSign: // Flux would reject the rollback too
		return errors.New("the fleet file has git.signers, but this controller has no key to sign with; run barrage fleet bootstrap")
	}

	// A new runner would begin the soak and the gate's measurements again.
	if w.runner != nil && w.runner.continues() && onlyCapacity(w.runner.Fleet, f) && continuesRollout(w.Repo, text) {
		return nil
	}

	w.Reset()
	w.runner = &Runner{Options: w.Options, Repo: w.Repo, Fleet: f, Text: text, Logf: w.Logf, watching: true}
	// Take this setting straight from the fleet file. The controller's own flag changes only
	// through a rollout, and the image check might refuse that very rollout.
	if w.Cluster != "" && f.Controller.SkipImageCheck {
		w.runner.Options.SkipImageCheck = true
	}
	return nil
}

// Report returns the state after a step.
func (w *Watcher) Report(ctx context.Context, waits string, err error) (s State) {
	s.Waits = waits
	s.Problem = err
	s.Source = w.Repo.Heads()[1]
	s.Paused = w.Repo.Paused() != ""
	s.Rejected = err != nil && !errors.Is(err, rollout.ErrIncomplete)

	var updated time.Time
	if records, _ := w.Repo.Rollouts(); len(records) > 0 { // the step reports the error
		s.Newest = records[0]
		updated = s.Newest.Updated

		// With one branch, a rollback also reverts the fleet file, so later steps return no error.
		// Report the failure for an hour, or nobody would notice it.
		failedRecently := s.Newest.Failed && time.Since(updated) < time.Hour
		if failedRecently && !w.Repo.TwoBranches() {
			s.Rejected = true
		}
	}

	// Time in which the watcher is paused or has nothing to do does not count as being stuck.
	if s.Paused || !s.Newest.UnderWay() && (waits == "" || w.lastIdle.IsZero()) {
		w.lastIdle = time.Now()
	}
	if w.runner != nil {
		s.Stuck = min(time.Since(w.lastIdle), time.Since(updated)) > stuckAfter(w.runner.Fleet, s.Newest)
	}

	// The runner may have an older fleet file, but the clusters are compared with the newest.
	s.Clusters = slices.Clone(w.readClusters(ctx))
	if text, err := w.Repo.Newest(); err == nil {
		if wanted, err := spec.Parse(rollout.FleetFile, text); err == nil {
			for i := range s.Clusters {
				s.Clusters[i].Desired = wanted.Version.Image + "@" + wanted.Version.Digest
			}
		}
	}
	return s
}

// readClusters returns the state of the clusters for a report. It uses a recent reading if there is one.
func (w *Watcher) readClusters(ctx context.Context) []ClusterStatus {
	var rows []ClusterStatus
	if w.runner != nil {
		rows = w.runner.takeRows()
	}
	if rows == nil && w.reading.heads == w.Repo.Heads() && time.Since(w.reading.at) < readingLasts {
		return w.reading.rows
	}

	switch {
	case rows != nil:
	case w.runner != nil:
		rows = ReadClusters(ctx, w.runner.Fleet, w.Options.Kubeconfig)
	default:
		// The newest fleet file is rejected, so take the one that the clusters run.
		text, _ := w.Repo.Show(w.Repo.Head(), rollout.FleetFile) // an empty one is invalid
		if f, err := spec.Parse(rollout.FleetFile, text); err == nil {
			rows = ReadClusters(ctx, f, w.Options.Kubeconfig)
		}
	}

	w.reading = reading{rows: rows, at: time.Now(), heads: w.Repo.Heads()}
	return rows
}

// stuckAfter returns how long a rollout may go without a commit. It allows for two soaks, because a
// restart of this process begins the soak again.
func stuckAfter(f *spec.Fleet, rec *rollout.Record) time.Duration {
	if !rec.UnderWay() || rec.Reshapes || rec.Reverting != "" {
		return waveTimeout(f)
	}

	wave := min(rec.Moved[len(rec.Moved)-1].Wave, len(f.Waves)-1)
	return waveTimeout(f) + 2*f.Waves[wave].Soak
}
