package controller

import (
	"context"
	"fmt"
	"maps"

	"github.com/barrage-im/barrage/fleet/gitops/change"
	"github.com/barrage-im/barrage/fleet/gitops/rollout"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
)

// A history judges a fleet file by the earlier rollouts. It implements rollout.History, and needs nothing but
// their outcomes and fleet files, so it also works for rollouts that an earlier release has recorded.
type history struct {
	repo    *rollout.Repo
	fleet   *spec.Fleet
	version string // of the fleet file's rollout
	levels  func(context.Context) rollout.Levels
}

// A barredError says why the earlier rollouts forbid a fleet file.
type barredError struct {
	change.Refusal
	kind     error // rollout.ErrReverted or rollout.ErrLevel
	evidence string
}

func (e *barredError) Error() string {
	text := e.Cause + "; " + e.Remedy
	if e.evidence != "" {
		text += ":\n" + e.evidence
	}
	return text
}

func (e *barredError) Unwrap() error { return e.kind }

// An attempt is a rollout of waves, with the fleet files between which it went.
type attempt struct {
	*rollout.Record
	from, to *spec.Fleet
}

// Failure returns an error if the fleet file, or its image, has failed and nobody has asked for a retry.
func (h history) Failure() error {
	running, err := healthyFleet(h.repo)
	if err != nil {
		return err
	}

	// Only the newest rollout of the fleet file counts, and only those of the image since it was last healthy.
	fileJudged := false
	imageJudged := running != nil && running.Version.Digest == h.fleet.Version.Digest
	for _, rec := range h.repo.Attempts() {
		if fileJudged && imageJudged {
			break
		}
		a := attempt{Record: rec, to: parseEarlier(h.repo.Describing(rec))}
		if rec.Reshapes || a.to == nil || a.to.Version.Digest != h.fleet.Version.Digest {
			continue
		}
		if a.from, err = fleetAt(h.repo, rec.Base); err != nil {
			return err
		}

		// Other capacity alone is no reason to try a failed setting again.
		sameSettings := maps.Equal(rolledOut(a.to.WithCapacityOf(h.fleet)), rolledOut(h.fleet))
		sameFile := rec.Version == h.version || sameSettings && !a.isRepairedBy(h.fleet)
		if sameFile && !fileJudged && rec.Failed {
			return a.barred("version.attempt", rec.Title, "change the fleet file")
		}
		fileJudged = fileJudged || sameFile

		if !imageJudged && h.barsImage(a) {
			return a.barred("version.digest", "the image "+rec.Title+" stays out: it", h.imageRemedy())
		}
		imageJudged = imageJudged || !rec.Failed && rec.Reverting == ""
	}
	return nil
}

func (h history) imageRemedy() string {
	if h.fleet.Flux.Images { // Flux would undo a mere revert
		return "publish a newer image, name the running one and remove its $imagepolicy comments"
	}
	return "name another image"
}

// barsImage reports whether a rollout of the fleet file's image keeps that image out.
func (h history) barsImage(a attempt) bool {
	alreadyRan := a.from != nil && a.from.Version.Digest == a.to.Version.Digest
	retried := h.fleet.Version.Attempt > a.to.Version.Attempt
	switch {
	case alreadyRan, retried:
		return false
	case a.ImageReverted:
		return true
	case !a.Failed:
		return false
	}

	// With one branch, the rollback has reverted the settings, and image automation then writes the image again.
	// Nobody has decided that the settings were at fault.
	rewritten := h.fleet.Flux.Images && !h.repo.TwoBranches() && a.from != nil && maps.Equal(settings(a.from.WithCapacityOf(h.fleet)), settings(h.fleet))
	return rewritten || !a.isRepairedBy(h.fleet)
}

// isRepairedBy reports whether f changes one of the settings that the rollout has changed. If the rollout has failed,
// that setting may have been the cause.
func (a attempt) isRepairedBy(f *spec.Fleet) bool {
	if a.from == nil {
		return false
	}

	// Of the capacity, the waves have brought only the bounds that are lower.
	from := a.from.WithCapacityOf(a.to)
	for _, c := range from.Clusters() {
		_, before := a.from.Cluster(c.Name)
		c.Min = max(c.Min, before.Min)
		c.Max = max(c.Max, before.Max)
	}

	before := settings(from)
	failed := settings(a.to)
	next := settings(f)
	for _, keys := range []map[string]string{before, failed} {
		for key := range keys {
			if before[key] != failed[key] && next[key] != failed[key] {
				return true
			}
		}
	}
	return false
}

// barred returns the error for a fleet file that asks for what has failed. subject names that.
func (a attempt) barred(key, subject, remedy string) error {
	e := &barredError{kind: rollout.ErrReverted, evidence: a.Evidence}
	e.Key = key
	e.Cause = fmt.Sprintf("%s was rolled back by %.12s", subject, a.Reverting)
	e.Remedy = remedy + ", raise version.attempt, or try again with --again"

	if a.Reverting == "" {
		e.kind = rollout.ErrLevel
		e.Cause = fmt.Sprintf("%s has failed, and %v", subject, rollout.ErrLevel)
	}
	return e
}

// Undoes returns the finished rollout before which the fleet was healthy with this fleet file, apart from its
// capacity. That rollout must be the last one that changed a setting or the image.
func (h history) Undoes(ctx context.Context) (*rollout.Record, error) {
	current, err := h.repo.Origin(h.repo.Head())
	if err != nil {
		return nil, err
	}

	for current.Previous != "" {
		rec := current.Rollout
		if rec != nil && (rec.Reshapes || rec.Done == "") {
			break
		}
		previous, err := h.repo.Origin(current.Previous)
		if err != nil {
			return nil, err
		}

		from := parseEarlier(previous.FleetFile)
		to := parseEarlier(current.FleetFile)
		wasHealthy := previous.Rollout == nil || !previous.Rollout.Failed
		switch {
		case from == nil || to == nil:
			return nil, nil
		case sameService(from, to):
			// This only changed the capacity, or a new release rendered the same fleet file again.
			current = previous
		case rec != nil && wasHealthy && sameService(from, h.fleet):
			return h.checkLevel(ctx, attempt{Record: rec, from: from, to: to})
		default:
			return nil, nil
		}
	}
	return nil, nil
}

// checkLevel returns the record of a rollout if the image before it can read core's data.
func (h history) checkLevel(ctx context.Context, a attempt) (*rollout.Record, error) {
	if a.from.Version.Digest == a.to.Version.Digest {
		return a.Record, nil
	}

	levels := h.levels(ctx)
	switch {
	case a.Returnable(levels) == nil:
		return a.Record, nil
	case a.Level == 0:
		return nil, nil // it is not recorded, so the first wave has to show it
	}

	e := &barredError{kind: rollout.ErrLevel}
	e.Key = "version.digest"
	e.Cause = fmt.Sprintf("%s cannot be rolled back: core nodes use level %d, and this image understands level %d and would not start", a.Title, levels.Used, a.Level)
	e.Remedy = "roll out a newer version instead"
	return nil, e
}

// RevertsImage reports whether a fleet file has the image that a rollout has replaced.
func (h history) RevertsImage(rec *rollout.Record, fleetFile []byte) bool {
	from, _ := fleetAt(h.repo, rec.Base) // nil after an error
	to := parseEarlier(h.repo.Describing(rec))
	next := parseEarlier(fleetFile)
	if from == nil || to == nil || next == nil {
		return false
	}
	return next.Version.Digest == from.Version.Digest && next.Version.Digest != to.Version.Digest
}

// sameService reports whether two fleet files run the same image with the same settings, whatever their capacity.
func sameService(a, b *spec.Fleet) bool {
	return a.Version.Digest == b.Version.Digest && maps.Equal(settings(a.WithCapacityOf(b)), settings(b))
}

// settings returns the values that a rollout brings besides the version.
func settings(f *spec.Fleet) map[string]string {
	out := *f
	out.Version = spec.Version{Image: f.Version.Image} // a wrong registry is a mistake like any other
	return rolledOut(&out)
}

// healthyFleet returns the fleet file that runs, or that an unfinished rollout would return to; nil if it is not known.
func healthyFleet(repo *rollout.Repo) (*spec.Fleet, error) {
	if rec := repo.Unfinished(); rec != nil {
		return fleetAt(repo, rec.Base)
	}
	return fleetAt(repo, repo.Head())
}

// fleetAt returns the fleet file of a commit's rendered files; nil if it is not known.
func fleetAt(repo *rollout.Repo, commit string) (*spec.Fleet, error) {
	origin, err := repo.Origin(commit)
	return parseEarlier(origin.FleetFile), err
}

// parseEarlier returns nil for a fleet file that is missing or invalid.
func parseEarlier(text []byte) *spec.Fleet {
	f, _ := fleetFiles.parse(text)
	return f
}
