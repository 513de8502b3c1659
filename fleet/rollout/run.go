package rollout

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Errors of Run.
var (
	// ErrUnderWay means that another rollout has not ended.
	ErrUnderWay = errors.New("another rollout is under way")
	// ErrReverted means that the rollout was rolled back.
	ErrReverted = errors.New("the rollout was rolled back")
)

// A Job is one rollout. It starts at the beginning, or continues where an earlier
// process has stopped.
type Job struct {
	Repo    *Repo
	Waves   []Wave
	Timeout time.Duration
	Files   map[string][]byte // of all clusters, in their new state
	// LevelPins replace some of Files until the rollout has ended. They keep the core
	// nodes' data readable for the previous version.
	LevelPins map[string][]byte
	Folders   func(cluster string) string
	Version   string // hash of Files
	Title     string // for people, such as an image's tag
	// Text is the description that Files are made from. If the repository does not
	// have it yet, the first wave adds it.
	Text  []byte
	Dir   string // folder of Text; if it is in an outdated clone, the rollout is refused
	Again bool   // try a version that was rolled back
	// Ready checks whether the first wave may be moved, for example whether the image
	// exists; nil: no check.
	Ready func(ctx context.Context) error
	// Observe returns the state of the clusters. moved are the waves that have been
	// moved.
	Observe func(ctx context.Context, moved []Moved) map[string]Observation
	// Levels returns the levels of the core nodes; nil: they are not checked.
	Levels func(ctx context.Context) Levels

	Logf  func(format string, args ...any)
	Every time.Duration // time between two checks
	Now   func() time.Time

	healthySince time.Time
	unsuspended  map[string]time.Time  // Observation.UnsuspendedSince, by cluster
	failing      map[attempt]time.Time // Part.FailingSince
	logged       string                // what the last step waited for
}

// Run runs until every wave has the version and is healthy, or until the rollout has
// been rolled back (ErrReverted). It can be stopped at any time and started again.
func (j *Job) Run(ctx context.Context) error { return Repeat(ctx, j.Every, j.Step) }

// Repeat calls step until it fails or waits for nothing.
func Repeat(ctx context.Context, every time.Duration, step func(context.Context) (waits string, err error)) error {
	for {
		next, err := step(ctx)
		switch {
		case ctx.Err() != nil && (err != nil || next != ""):
			return fmt.Errorf("stopped; run the same command again to continue from here: %w", ctx.Err())
		case err != nil:
			return err
		case next == "":
			return nil
		}
		select {
		case <-ctx.Done():
		case <-time.After(every):
		}
	}
}

// Step reads the clusters and acts once. It logs and returns what it waits for;
// empty: there is nothing left to do.
func (j *Job) Step(ctx context.Context) (waits string, err error) {
	for {
		waits, err = j.step(ctx)
		if !errors.Is(err, ErrConflict) || ctx.Err() != nil {
			break
		}
		j.Logf("another commit was pushed in the meantime; trying again")
	}
	if errors.Is(err, ErrUnreachable) {
		waits, err = err.Error(), nil
	}
	if waits != j.logged && waits != "" {
		j.Logf("%s", waits)
	}
	j.logged = waits
	return waits, err
}

func (j *Job) step(ctx context.Context) (waits string, err error) {
	if err := j.Repo.Fetch(ctx); err != nil {
		return "", err
	}
	if why := j.Repo.Paused(); why != "" {
		return "paused: " + why + " (barrage fleet resume)", nil
	}
	rec, err := j.record(ctx)
	if err != nil {
		return "", err
	}
	if rec == nil {
		if err := j.Repo.CheckUpToDate(ctx, j.Text, j.Dir); err != nil {
			return "", err
		}
		same, err := j.Repo.Matches(j.all(), j.Files)
		if err != nil {
			return "", err
		}
		if same {
			return "", j.describe(ctx)
		}
		if j.Ready != nil {
			if err := j.Ready(ctx); err != nil {
				return "", err
			}
		}
	}
	var moved []Moved
	if rec != nil {
		moved, j.Again = rec.Moved, false // Again applies only once
	}
	for i := range moved {
		if moved[i].Wave >= len(j.Waves) {
			return "", fmt.Errorf("rollout %s has moved wave %d, but the description has only %d: add the waves again, or roll back (barrage fleet rollback)", rec.ID, moved[i].Wave+1, len(j.Waves))
		}
		if moved[i].Revisions, err = j.Repo.Revisions(ctx, moved[i].Commit, j.folders(moved[i].Wave)); err != nil {
			return "", err
		}
	}
	now := j.Now()
	seen := j.setUnsuspended(j.Observe(ctx, moved), now)
	j.setFailing(seen, now)
	act := Decide(Plan{Waves: j.Waves, Timeout: j.Timeout}, moved, seen, j.healthySince, now)
	j.healthySince = act.HealthySince
	switch act.Kind {
	case Wait:
		return act.Reason, nil
	case Done:
		return "", j.done(ctx, rec, act, seen)
	case Revert:
		return "", j.revert(ctx, rec, act)
	case Move:
	}
	return j.move(ctx, rec, act, now)
}

// setUnsuspended sets since when each cluster has been known and not suspended.
func (j *Job) setUnsuspended(seen map[string]Observation, now time.Time) map[string]Observation {
	if j.unsuspended == nil {
		j.unsuspended = map[string]time.Time{}
	}
	for c, o := range seen {
		blocked := !o.Known || slices.ContainsFunc(o.Parts, func(p Part) bool { return p.Suspended })
		if _, ok := j.unsuspended[c]; blocked || !ok {
			j.unsuspended[c] = now
		}
		o.UnsuspendedSince = j.unsuspended[c]
		seen[c] = o
	}
	return seen
}

func (j *Job) move(ctx context.Context, rec *Record, act Action, now time.Time) (string, error) {
	c := Change{
		Folders: j.folders(act.Wave), Files: j.within(act.Wave), Empty: true,
		Subject: fmt.Sprintf("fleet: %s for wave %d of %d (%s)", j.Title, act.Wave+1, len(j.Waves), strings.Join(j.Waves[act.Wave].Clusters, ", ")),
		Title:   j.Title, Version: j.Version, Wave: act.Wave, Waves: len(j.Waves),
	}
	if rec != nil {
		c.Rollout = rec.ID
	} else {
		c.Level = j.levels(ctx).Understood
		c.Rollout = fmt.Sprintf("%s-%s", now.UTC().Format("20060102T150405Z"), short(j.Version))
		if j.Text != nil {
			c.Folders, c.Files[Description] = append(c.Folders, Description), j.Text
		}
	}
	commit, err := j.Repo.Commit(ctx, c)
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("%s: moved to %s by %s", act.Reason, j.Title, short(commit)), nil
}

// describe commits a description that does not change anything that runs.
func (j *Job) describe(ctx context.Context) error {
	j.Logf("every cluster's folder is as described already")
	if j.Text == nil {
		return nil
	}
	_, err := j.Repo.Commit(ctx, Change{
		Folders: []string{Description}, Files: map[string][]byte{Description: j.Text},
		Subject: "fleet: a description that changes nothing that runs",
	})
	if errors.Is(err, ErrNothing) {
		return nil
	}
	return err
}

// record returns the repository's record of this rollout; nil before its first wave.
func (j *Job) record(ctx context.Context) (*Record, error) {
	records, err := j.Repo.Rollouts(ctx)
	records = slices.DeleteFunc(slices.Clone(records), func(r *Record) bool { return r.Reshapes })
	if err != nil || len(records) == 0 {
		return nil, err
	}
	if newest := records[0]; newest.UnderWay() {
		if newest.Version == j.Version {
			return newest, nil
		}
		return nil, fmt.Errorf("%w: %s has moved %d of %d waves to another description; let it end, or roll it back (barrage fleet rollback)", ErrUnderWay, newest.ID, len(newest.Moved), newest.Waves)
	}
	i := slices.IndexFunc(records, func(r *Record) bool { return r.Version == j.Version })
	if i >= 0 && records[i].Reverted != "" && !j.Again {
		return nil, fmt.Errorf("%w by %s; change the description, or try again with --again:\n%s", ErrReverted, short(records[i].Reverted), records[i].Evidence)
	}
	return nil, nil //nolint:nilnil // nothing has been moved
}

// done records in the repository that every wave is healthy, with the figures.
func (j *Job) done(ctx context.Context, rec *Record, act Action, seen map[string]Observation) error {
	var figures []string
	for _, w := range j.Waves {
		for _, c := range w.Clusters {
			if f := seen[c].Gate.Figures; f != "" {
				figures = append(figures, c+": "+f)
			}
		}
	}
	commit, err := j.end(ctx, rec, fmt.Sprintf("fleet: %s runs everywhere and is healthy", j.Title), strings.Join(figures, "\n"))
	if err != nil {
		return err
	}
	j.Logf("%s: recorded in %s", act.Reason, short(commit))
	return nil
}

func (j *Job) revert(ctx context.Context, rec *Record, act Action) error {
	var regions []string
	for _, m := range rec.Moved {
		regions = append(regions, j.Waves[m.Wave].Clusters...)
	}
	evidence := strings.Join(act.Evidence, "\n")
	// If it is not known which level the previous version understands, roll back
	// anyway: the level does not rise before the last wave has soaked.
	if err := rec.Returnable(j.levels(ctx)); err != nil && rec.Level > 0 {
		return j.keep(ctx, rec, fmt.Errorf("%s is not healthy: %w\n%s", j.Title, err, evidence))
	}
	commit, err := j.Repo.Revert(ctx, rec, fmt.Sprintf("fleet: %s was rolled back from %s", j.Title, strings.Join(regions, ", ")), evidence)
	if err != nil {
		return fmt.Errorf("roll back %s: %w\n%s", j.Title, err, evidence)
	}
	return fmt.Errorf("%w by %s:\n%s", ErrReverted, short(commit), evidence)
}

// keep ends the rollout of an unhealthy version that cannot be rolled back, so that
// the next rollout can start.
func (j *Job) keep(ctx context.Context, rec *Record, why error) error {
	if _, err := j.end(ctx, rec, fmt.Sprintf("fleet: %s stays, although it is not healthy", j.Title), why.Error()); err != nil {
		return err
	}
	return why
}

// end records that the rollout has ended, and allows the core nodes to use the level
// of the new version.
func (j *Job) end(ctx context.Context, rec *Record, subject, body string) (commit string, err error) {
	c := Change{Subject: subject, Body: body, Empty: true, Rollout: rec.ID, Title: rec.Title, Version: rec.Version, End: endDone, Files: map[string][]byte{}}
	for _, m := range rec.Moved {
		for name := range j.LevelPins {
			if inside(j.folders(m.Wave), name) {
				c.Folders, c.Files[name] = append(c.Folders, name), j.Files[name]
			}
		}
	}
	return j.Repo.Commit(ctx, c)
}

func (j *Job) levels(ctx context.Context) Levels {
	if j.Levels == nil {
		return Levels{}
	}
	return j.Levels(ctx)
}

// all returns the folders of all waves.
func (j *Job) all() (list []string) {
	for w := range j.Waves {
		list = append(list, j.folders(w)...)
	}
	return list
}

// folders returns the folders of a wave.
func (j *Job) folders(wave int) (list []string) {
	for _, c := range j.Waves[wave].Clusters {
		list = append(list, j.Folders(c))
	}
	return list
}

// within returns the files of a wave.
func (j *Job) within(wave int) map[string][]byte {
	folders := j.folders(wave)
	files := map[string][]byte{}
	for name, b := range j.Files {
		if inside(folders, name) {
			files[name] = b
		}
	}
	for name, b := range j.LevelPins {
		if _, ok := files[name]; ok {
			files[name] = b
		}
	}
	return files
}

func short(s string) string {
	s = strings.TrimPrefix(s, "sha256:")
	return s[:min(len(s), 12)]
}
