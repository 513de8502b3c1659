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

// Errors of Job.Step.
var (
	// ErrUnderWay means that another rollout has not ended.
	ErrUnderWay = errors.New("another rollout is under way")
	// ErrReverted means that the rollout was rolled back.
	ErrReverted = errors.New("the rollout was rolled back")
	// ErrStale means that the job has rolled back another rollout, so it must be planned again.
	ErrStale = errors.New("the files of the earlier rollout are restored")
)

// A History compares a job's fleet file with those of the earlier rollouts.
type History interface {
	// Failure returns an error if the fleet file asks for something that has failed.
	Failure() error
	// IsReturn reports whether a rollout that begins after the commit base goes back to a fleet file that was healthy.
	IsReturn(base string) (bool, error)
	// CheckLevel returns an error if the fleet file is a return to an image that may be unable to read core's data.
	CheckLevel(ctx context.Context) error
	// RevertsImage reports whether a fleet file has the image that a rollout has replaced.
	RevertsImage(rec *Record, fleetFile []byte) bool
}

// A Job is one rollout. It starts at the beginning, or continues where an earlier
// process has stopped.
type Job struct {
	Fleet
	Manifests
	Waves   []Wave
	Version string // hash of Files
	Title   string // for people, such as an image's tag

	Text []byte // the fleet file that Files are made from
	Same SameFunc
	// Dir is the folder of Text, which the first wave then commits. Empty: Text comes from the repository.
	Dir string
	// Amended is true if Text has another image than Git's fleet file. The first wave then commits it too.
	Amended bool

	Again    bool // try a version that has failed
	Watching bool // take over a rollout that another release of this program has abandoned
	// Permit checks whether a wave may be moved, for example whether the image exists; nil: no check.
	// It is called before each wave.
	Permit func(ctx context.Context, firstWave bool) error
	// Raise returns rendered files with the capacity that Git's fleet file adds to them; nil: it adds none.
	Raise func(ctx context.Context, files map[string][]byte) (map[string][]byte, error)
	// History judges Text by the earlier rollouts; nil: they do not matter.
	History History

	rollback     *Rollback
	healthySince time.Time
	unsuspended  map[string]time.Time  // Observation.UnsuspendedSince, by cluster
	failing      map[attempt]time.Time // Part.FailingSince
	lackedSecret map[attempt]bool
	conditions   map[condition]time.Time // since when each has been true
}

// Step reads the clusters and acts once. It logs and returns what it waits for;
// empty: there is nothing left to do.
func (j *Job) Step(ctx context.Context) (waits string, err error) { return j.run(ctx, j.step) }

// Begun reports whether the repository has an unfinished rollout of this job's fleet file.
func (j *Job) Begun() bool {
	rec := j.Repo.Unfinished()
	return rec != nil && j.owns(rec)
}

// owns reports whether a rollout has this job's fleet file. Another release may have rendered it differently.
func (j *Job) owns(rec *Record) bool {
	if rec.Reshapes {
		return false
	}
	if rec.Version == j.Version {
		return true
	}

	same, err := j.Same(j.Repo.Describing(rec), j.Text)
	return err == nil && same
}

func (j *Job) step(ctx context.Context) (waits string, err error) {
	if why := j.Repo.Paused(); why != "" {
		j.healthySince = time.Time{} // nothing is measured meanwhile
		return "paused: " + why + " (barrage fleet resume)", nil
	}

	// Once a rollback has restored all files, the next rollout need not wait for it to end.
	rec := j.Repo.Unfinished()
	switch {
	case rec == nil, rec.Restored && (j.Again || !j.owns(rec)):
		return j.begin(ctx, rec)
	case rec.Reverting != "":
		return j.continueRollback(ctx, rec)
	}

	// The waves of a rollout are under way. They go on only if Git still asks for it, and it is ours.
	wanted, sourceErr := j.Repo.wants(j.Repo.Describing(rec), j.Same)
	switch ours := j.owns(rec); {
	case sourceErr == nil && !wanted:
		return j.rollBack(ctx, rec, fmt.Sprintf("Git no longer asks for it: %s has another fleet file at %s", j.Repo.Source, short(j.Repo.heads[j.Repo.Source])), causeWithdrawn)
	case !ours:
		return "", fmt.Errorf("%w: %s has moved %d of %d waves to another fleet file; let it end, push yours to replace it, or roll it back (barrage fleet rollback)", ErrUnderWay, rec.ID, len(rec.WaveTimes()), rec.Waves)
	case rec.Version != j.Version && !j.Watching:
		return "", fmt.Errorf("%w: %s has rendered this fleet file differently; continue with the release of barrage that began it, or roll it back (barrage fleet rollback)", ErrUnderWay, rec.ID)
	}

	j.Again = false // it applies only once
	return j.advance(ctx, rec, sourceErr)
}

// begin moves the first wave, if there is anything to roll out. restored is nil, or an earlier rollout whose rollback
// has restored all files and waits for the clusters. If this job has no wave to move, it continues that rollback.
func (j *Job) begin(ctx context.Context, restored *Record) (waits string, err error) {
	refused := j.checkSource(ctx)
	if refused == nil && j.Dir == "" {
		if err := j.followCapacity(ctx); err != nil {
			return "", err
		}
	}

	skipped, controllerDiffers, err := j.unchangedWaves()
	if err != nil {
		return "", err
	}
	serviceDiffers := len(skipped) < len(j.Waves)

	if refused == nil && serviceDiffers && j.History != nil {
		refused = j.History.CheckLevel(ctx)
	}
	if (serviceDiffers || controllerDiffers) && j.History != nil && !j.Again {
		refused = cmp.Or(j.History.Failure(), refused)
	}
	switch {
	case restored != nil && (refused != nil || !serviceDiffers):
		return j.continueRollback(ctx, restored)
	case refused != nil:
		return "", refused
	}

	if j.Permit != nil && (serviceDiffers || controllerDiffers) {
		if err := j.Permit(ctx, true); err != nil {
			return "", err
		}
	}

	if !serviceDiffers {
		return "", j.commitWithoutWaves(ctx, controllerDiffers)
	}

	// A failed version that could not be rolled back must prove itself again where it runs, before it spreads.
	if records := j.Repo.records; len(records) > 0 && records[0].Failed && records[0].Reverting == "" {
		skipped = nil
	}
	return j.advance(ctx, &Record{Skipped: skipped}, nil)
}

// unchangedWaves returns the waves in whose clusters at most the controller changes, and whether it does.
func (j *Job) unchangedWaves() (unchanged []int, controllerDiffers bool, err error) {
	for i, w := range j.Waves {
		service, controller, err := j.differences(j.Repo, j.folders(w.Clusters))
		if err != nil {
			return nil, false, err
		}
		if !service {
			unchanged = append(unchanged, i)
		}
		controllerDiffers = controllerDiffers || controller
	}
	return unchanged, controllerDiffers, nil
}

// followCapacity gives the job's files the capacity that Git asks for now, so that no wave undoes a raise.
func (j *Job) followCapacity(ctx context.Context) error {
	if j.Raise == nil {
		return nil
	}

	files, err := j.Raise(ctx, j.Files)
	if err == nil {
		j.Files = files
	}
	return err
}

// isReturn reports whether a rollout goes back. rec has no Base before its first wave.
func (j *Job) isReturn(rec *Record) (bool, error) {
	if j.History == nil {
		return false, nil
	}
	return j.History.IsReturn(cmp.Or(rec.Base, j.Repo.Head()))
}

// checkSource returns an error if the repository has a newer fleet file.
func (j *Job) checkSource(ctx context.Context) error {
	if j.Dir != "" {
		return j.Repo.CheckUpToDate(ctx, j.Text, j.Dir)
	}

	wanted, err := j.Repo.wants(j.Text, j.Same)
	if err == nil && !wanted {
		err = ErrOutdated
	}
	return err
}

// advance evaluates the moved waves, and moves the next. sourceErr is set if the newest fleet file in Git cannot be
// used, for example because it is unsigned. The rollout may then still wait or roll back, but does not go forward.
func (j *Job) advance(ctx context.Context, rec *Record, sourceErr error) (waits string, err error) {
	hurry, err := j.isReturn(rec)
	if err != nil {
		return "", err
	}

	plan := Plan{Waves: slices.Clone(j.Waves), Timeout: j.Timeout, Hurry: hurry}
	for i := range plan.Waves {
		if hurry {
			plan.Waves[i].Soak = 0
		}
		if slices.Contains(rec.Skipped, i) {
			plan.Waves[i] = Wave{}
		}
	}

	moved := slices.Clone(rec.Moved)
	for i, m := range moved {
		if m.Wave >= len(j.Waves) {
			return "", fmt.Errorf("rollout %s has moved wave %d, but the fleet file has only %d: add the waves again, or roll back (barrage fleet rollback)", rec.ID, m.Wave+1, len(j.Waves))
		}
		moved[i].Hurry = hurry
		if moved[i].Revisions, err = j.Repo.Revisions(m.Commit, j.folders(plan.clusters(m))); err != nil {
			return "", err
		}
		if moved[i].ChangesFlux, err = j.changesFlux(m.Commit, plan.clusters(m)); err != nil {
			return "", err
		}
	}

	now := j.Now()
	seen := j.Observe(ctx, moved)
	j.holdEdited(plan, moved, seen)
	j.setUnsuspended(seen, now)
	j.setFailing(seen, now)

	// Flux refuses an unsigned commit on top of ours. That is no fault of the change, and our next commit ends it.
	if len(moved) > 0 && j.Repo.hidden(rec.Newest) {
		for cluster, o := range seen {
			o.CutOff = ""
			seen[cluster] = o
		}
	}
	j.setDurations(seen, now)

	act := Decide(plan, moved, seen, j.healthySince, now)
	j.healthySince = act.HealthySince

	switch {
	case act.Kind == Wait:
		return j.replaceOutdated(ctx, act.Reason, seen)
	case act.Kind == Revert:
		return j.revert(ctx, rec, act)
	case sourceErr != nil:
		return "", sourceErr
	case len(moved) > 0 && rec.Version != j.Version:
		// Another release of barrage rendered the moved waves, so their health proves nothing about this job's
		// files. Give that release time to continue. Then roll back, so that this job can start from the first wave.
		if now.Sub(rec.Updated) < j.Timeout+j.Waves[moved[len(moved)-1].Wave].Soak {
			return "another release of barrage began this rollout, and may continue it", nil
		}
		return j.rollBack(ctx, rec, "another release of barrage began it, and this one renders other files, so it starts again", causeWithdrawn)
	case act.Kind == Done:
		return "", j.done(ctx, rec, act, seen)
	}
	return j.move(ctx, rec, act, seen)
}

// changesFlux returns those of the clusters in which a commit changes Flux or its source.
func (j *Job) changesFlux(commit string, clusters []string) (changed []string, _ error) {
	read, err := j.Repo.git.Read(commit)
	if err != nil {
		return nil, err
	}

	for _, cluster := range clusters {
		same, err := j.Repo.git.Same(read.Parent(), commit, path.Join(j.Folders(cluster), fluxFolder))
		if err != nil {
			return nil, err
		}
		if !same {
			changed = append(changed, cluster)
		}
	}
	return changed, nil
}

// revert rolls back a rollout that is unhealthy. If the cause may be another, the rollout gets further attempts. Without a limit,
// they would never end if the change itself causes what excuses it.
func (j *Job) revert(ctx context.Context, rec *Record, act Action) (waits string, err error) {
	attempts := 1
	for _, earlier := range j.Repo.records[1:] { // the first is rec
		if !j.owns(earlier) || !earlier.Retried {
			break
		}
		attempts++
	}
	evidence := strings.Join(act.Evidence, "\n")

	switch {
	case act.Blame == BlameChange:
	case j.checkRollback(ctx, rec) != nil:
		// A change that has to stay would become the next attempt's baseline, and so would spread unchecked.
	case attempts < act.Blame.attempts():
		return j.rollBack(ctx, rec, evidence+"\nThe next attempt starts from a new baseline", causeRetried)
	default:
		return j.rollBack(ctx, rec, evidence+"\nThe change is not proven to be at fault, so its image is not barred", causeUnproven)
	}
	return j.rollBack(ctx, rec, evidence, causeFailed)
}

// move commits as much of a wave as the quorums allow.
func (j *Job) move(ctx context.Context, rec *Record, act Action, seen map[string]Observation) (string, error) {
	first := len(rec.Moved) == 0
	if !first { // begin has already prepared the first wave
		err := j.followCapacity(ctx)
		if err == nil && j.Permit != nil {
			err = j.Permit(ctx, false)
		}
		if err != nil {
			return "", err
		}
	}

	check, err := j.newQuorumCheck(ctx, act.Clusters, j.Files, seen)
	if err != nil {
		return "", err
	}
	admitted, why := check.admit(act.Clusters)
	if len(admitted) == 0 {
		return why, nil
	}

	c, err := j.waveChange(j.Repo, j.folders(admitted))
	if err != nil {
		return "", err
	}

	names := strings.Join(admitted, ", ")
	c.Subject = fmt.Sprintf("fleet: %s for wave %d of %d (%s)", j.Title, act.Wave+1, len(j.Waves), names)
	c.Trailers = Trailers{Rollout: rec.ID, Title: j.Title, Version: j.Version, Wave: rec.waveOfRollout(act.Wave), Waves: len(j.Waves) - len(rec.Skipped), Skipped: rec.Skipped}
	c.Before = seen[admitted[0]].Gate.Before
	for _, cluster := range admitted {
		if seen[cluster].isFailing(j.Now()) {
			c.FailingBefore = append(c.FailingBefore, cluster)
		}
	}

	// Releases up to 0.4.0 do not know of skipped waves. Without the names, they would take other clusters for moved.
	if len(admitted) < len(j.Waves[act.Wave].Clusters) || len(rec.Skipped) > 0 {
		c.Clusters = admitted
	}
	if first {
		c.Level = j.levels(ctx).Understood
		c.Rollout = j.Now().UTC().Format("20060102T150405Z") + "-" + short(j.Version)
		j.addFleetFile(&c, j.Amended)
	}

	commit, err := j.promote(ctx, c)
	if err != nil {
		return "", err
	}
	j.healthySince = time.Time{}
	return fmt.Sprintf("wave %d: %s: moved to %s by %s", act.Wave+1, names, j.Title, short(commit)), nil
}

// promote commits, unless the source has changed while the clusters were read.
func (j *Job) promote(ctx context.Context, c Change) (commit string, err error) {
	if j.Repo.TwoBranches() {
		if err := j.Repo.confirm(ctx); err != nil {
			return "", err
		}
		c.Body += "\n\nRendered from " + j.Repo.heads[j.Repo.Source]
	}
	return j.Repo.Commit(ctx, c)
}

// addFleetFile adds the fleet file to a change, unless it was read from the clusters' branch and so is already there.
func (j *Job) addFleetFile(c *Change, amended bool) {
	if amended || j.Dir != "" || j.Repo.TwoBranches() {
		c.Folders = append(c.Folders, FleetFile)
		c.Files[FleetFile] = j.Text
	}
}

// commitWithoutWaves commits a fleet file that changes at most the controller.
func (j *Job) commitWithoutWaves(ctx context.Context, controllerDiffers bool) error {
	c := Change{Subject: "fleet: update the fleet file without changing any workload", Files: map[string][]byte{}}
	if controllerDiffers {
		c = j.finalChange(j.folders(j.clusters()), true)
		c.Subject = "fleet: update the controller"
		j.Logf("only the controller changes")
	} else {
		j.Logf("every cluster's folder is as described already")
	}

	j.addFleetFile(&c, false) // image automation would answer each such commit with another
	if _, err := j.promote(ctx, c); !errors.Is(err, ErrNothing) {
		return err
	}
	return nil
}

// done records in the repository that every wave is healthy, with the figures.
func (j *Job) done(ctx context.Context, rec *Record, act Action, seen map[string]Observation) error {
	c := j.finalChange(j.folders(j.clusters()), true)
	c.Subject = fmt.Sprintf("fleet: %s runs everywhere and is healthy", j.Title)
	c.Trailers = rec.ending(endDone, "")
	c.LevelAfter = j.levels(ctx).Understood

	var figures []string
	for _, cluster := range j.clusters() {
		if f := seen[cluster].Gate.Figures; f != "" {
			figures = append(figures, cluster+": "+f)
		}
	}
	c.Body = strings.Join(figures, "\n")

	commit, err := j.promote(ctx, c)
	if err != nil {
		return err
	}
	j.Logf("%s: recorded in %s", act.Reason, short(commit))
	return nil
}

// continueRollback takes the next step of a rollback that has begun, and so has its reason recorded.
func (j *Job) continueRollback(ctx context.Context, rec *Record) (waits string, err error) {
	return j.rollBack(ctx, rec, "", causeFailed)
}

// rollBack begins or continues the rollback of rec. evidence is the reason, and cause the value for Trailers.Cause.
func (j *Job) rollBack(ctx context.Context, rec *Record, evidence, cause string) (waits string, err error) {
	withdrawn := cause == causeWithdrawn || cause == causeRetried
	if rec.Reverting == "" {
		err := j.checkRollback(ctx, rec)
		switch {
		case errors.Is(err, errAddressesUnknown):
			return err.Error(), nil
		case errors.Is(err, ErrLevel):
			return "", j.keep(ctx, rec, fmt.Errorf("%s stays: %w\n%s", rec.Title, err, evidence), withdrawn)
		case err != nil:
			return "", err
		}
	}

	if rec.Reverting == "" || j.rollback == nil || j.rollback.ID != rec.ID {
		j.rollback = &Rollback{Fleet: &j.Fleet, ID: rec.ID, Evidence: evidence, Withdrawn: withdrawn, unproven: cause == causeUnproven, retried: cause == causeRetried}
	}
	if withdrawn && j.History != nil {
		wanted, _ := j.Repo.Wanted() // nil after an error
		j.rollback.ImageReverted = j.History.RevertsImage(rec, wanted)
	}

	waits, err = j.rollback.step(ctx)
	switch updated := j.Repo.records[0]; {
	case err != nil:
		return "", err
	case !j.owns(rec) && (waits == "" || updated.Restored != rec.Restored):
		// Another fleet file's rollback has ended or has just restored its files, so this job's plan is out of date.
		return "", ErrStale
	case waits == "":
		return "", fmt.Errorf("%w by %s:\n%s", ErrReverted, short(updated.Reverting), updated.Evidence)
	}
	return waits, nil
}

// checkRollback returns ErrLevel if an unfinished rollout cannot be rolled back.
func (j *Job) checkRollback(ctx context.Context, rec *Record) error {
	// If it is not known which level the previous version understands, roll back
	// anyway: the level does not rise before the last wave has soaked.
	if err := j.CheckAddresses(ctx, rec); err != nil || rec.Level == 0 {
		return err
	}
	return rec.Returnable(j.levels(ctx))
}

// keep ends a rollout that cannot be rolled back, so that the next one can start.
func (j *Job) keep(ctx context.Context, rec *Record, why error, withdrawn bool) error {
	folders, err := (&Rollback{Fleet: &j.Fleet}).folders(rec)
	if err != nil {
		return err
	}

	c := j.finalChange(folders, false)
	c.Subject = fmt.Sprintf("fleet: %s stays, because it cannot be rolled back", rec.Title)
	c.Body = why.Error()
	c.Trailers = rec.ending(endDone, cause(withdrawn))
	_, err = j.Repo.Commit(ctx, c)
	return cmp.Or(err, why)
}

// clusters returns the clusters of all waves.
func (j *Job) clusters() (list []string) {
	for _, w := range j.Waves {
		list = append(list, w.Clusters...)
	}
	return list
}

func (j *Job) folders(clusters []string) (list []string) {
	for _, c := range clusters {
		list = append(list, j.Folders(c))
	}
	return list
}
