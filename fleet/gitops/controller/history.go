package controller

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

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
	kind     error // rollout.ErrReverted, rollout.ErrLevel or errLevelUnknown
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

// hasStayed reports whether a rollout has ended and left its files in place.
func hasStayed(rec *rollout.Record) bool { return rec.Done != "" && rec.Reverting == "" }

// Failure returns an error if the fleet file, its image or its settings have failed, and nobody has asked for a retry.
func (h history) Failure() error {
	a, err := h.barringImage()
	if err != nil {
		return err
	}
	if a.Record != nil {
		return h.imageBarred(a)
	}

	// Only the newest rollout of the fleet file counts.
	for a, err := range h.attemptsOfImage {
		if err != nil {
			return err
		}

		// Other capacity alone is no reason to try a failed setting again.
		sameValues := maps.Equal(rolledOut(a.to.WithCapacityOf(h.fleet)), rolledOut(h.fleet))
		sameFile := a.Version == h.version || sameValues && !a.isRepairedBy(h.fleet)
		switch {
		case sameFile && a.Failed && slices.EqualFunc(a.to.Waves, h.fleet.Waves, haveSameGate): // another gate may judge it differently
			return a.barred("version.attempt", a.Title, "change the fleet file, raise version.attempt, or try again with --again")
		case sameFile:
			return nil
		}
	}
	return h.settingsFailure()
}

func haveSameGate(a, b spec.Wave) bool { return a.Gate == b.Gate }

// settingsFailure returns an error if image automation has put another image beside settings that have failed on
// their own. They would fail again, and the image would be barred for it.
func (h history) settingsFailure() error {
	if !h.fleet.Flux.Images {
		return nil
	}

	for _, rec := range h.repo.Attempts() {
		if hasStayed(rec) && !rec.Reshapes {
			break
		}
		to := parseEarlier(h.repo.Describing(rec))
		if rec.Reshapes || !rec.Failed || to == nil || !sameSettings(to, h.fleet) {
			continue
		}
		from, err := fleetAt(h.repo, rec.Base)
		if err != nil {
			return err
		}

		a := attempt{Record: rec, from: from, to: to}
		retried := h.fleet.Version.Attempt > to.Version.Attempt
		if a.changesOnlySettings() && !a.isRepairedBy(h.fleet) && !retried {
			subject := "the image " + cmp.Or(h.fleet.Version.Tag, h.fleet.Version.Digest) + " waits: the fleet file still has the change of settings that"
			return a.barred("version.attempt", subject, "correct or revert that change, and the image follows; to retry both, raise version.attempt or try again with --again")
		}
	}
	return nil
}

// changesOnlySettings reports whether the rollout keeps the image, and changes a setting or lowers a bound.
func (a attempt) changesOnlySettings() bool {
	if a.from == nil || a.from.Version.Digest != a.to.Version.Digest {
		return false
	}
	return !sameSettings(a.from, a.to) || a.to.LowersBoundsOf(a.from)
}

// attemptsOfImage yields the rollouts with the fleet file's image, the newest first.
func (h history) attemptsOfImage(yield func(attempt, error) bool) {
	for _, rec := range h.repo.Attempts() {
		to := parseEarlier(h.repo.Describing(rec))
		if rec.Reshapes || to == nil || to.Version.Digest != h.fleet.Version.Digest {
			continue
		}

		from, err := fleetAt(h.repo, rec.Base)
		if !yield(attempt{Record: rec, from: from, to: to}, err) {
			return
		}
	}
}

// barringImage returns the rollout that keeps the fleet file's image out. Its Record is nil if there is none.
func (h history) barringImage() (attempt, error) {
	running, err := healthyFleet(h.repo)
	if err != nil || running != nil && running.Version.Digest == h.fleet.Version.Digest {
		return attempt{}, err
	}

	// Only the rollouts since the image was last healthy count.
	for a, err := range h.attemptsOfImage {
		if err != nil {
			return attempt{}, err
		}
		if !a.Failed && a.Reverting == "" {
			return h.revertingReturn(a.Record)
		}

		alreadyRan := a.from != nil && a.from.Version.Digest == a.to.Version.Digest
		retried := h.fleet.Version.Attempt > a.to.Version.Attempt
		if !alreadyRan && !retried && (a.Failed && !a.Unproven || a.ImageReverted) {
			return a, nil
		}
	}
	return attempt{}, nil
}

// imageBarred returns the error for an image that a rollout keeps out.
func (h history) imageBarred(a attempt) *barredError {
	other := "name another image"
	if h.fleet.Flux.Images { // Flux would undo a mere revert
		other = "publish a newer image"
	}
	remedy := "to retry it, also with corrected settings, raise version.attempt or try again with --again; or " + other
	if a.to.Version.Digest == h.fleet.Version.Digest {
		return a.barred("version.digest", "the image "+a.Title+" stays out: it", remedy)
	}

	// The rollout is the return from this image.
	e := &barredError{kind: rollout.ErrReverted}
	e.Key = "version.digest"
	e.Cause = fmt.Sprintf("the image %s stays out: it was reverted by %.12s", cmp.Or(h.fleet.Version.Tag, h.fleet.Version.Digest), a.Moved[0].Commit)
	e.Remedy = remedy
	return e
}

// isRepairedBy reports whether f changes a bound that the rollout has lowered. If the rollout has failed,
// that bound may have been the cause.
func (a attempt) isRepairedBy(f *spec.Fleet) bool {
	if a.from == nil {
		return false
	}

	return slices.ContainsFunc(a.to.Clusters(), func(failed *spec.Cluster) bool {
		_, before := a.from.Cluster(failed.Name)
		_, next := f.Cluster(failed.Name)
		if before == nil || next == nil {
			return false
		}
		return failed.Min < before.Min && next.Min != failed.Min || failed.Max < before.Max && next.Max != failed.Max
	})
}

// barred returns the error for a fleet file that asks for what has failed. subject names that.
func (a attempt) barred(key, subject, remedy string) *barredError {
	e := &barredError{kind: rollout.ErrReverted, evidence: a.Evidence}
	e.Key = key
	e.Cause = fmt.Sprintf("%s was rolled back by %.12s", subject, a.Reverting)
	e.Remedy = remedy

	if a.Reverting == "" {
		e.kind = rollout.ErrLevel
		e.Cause = fmt.Sprintf("%s has failed, and %v", subject, rollout.ErrLevel)
	}
	return e
}

// RevertsImage reports whether a fleet file has the image that a rollout has replaced.
func (h history) RevertsImage(rec *rollout.Record, fleetFile []byte) bool {
	from, _ := fleetAt(h.repo, rec.Base) // nil after an error
	to := parseEarlier(h.repo.Describing(rec))
	next := parseEarlier(fleetFile)
	if from == nil || to == nil || next == nil {
		return false
	}
	if next.Version.Digest != from.Version.Digest || next.Version.Digest == to.Version.Digest {
		return false
	}

	// Whoever calls off a return says nothing against the older image. Neither does the automation that writes the newer one again.
	isRevert, _ := revertsImage(h.repo, rec) // false after an error
	away, _ := history{repo: h.repo, fleet: next}.returnUnderWay(from)
	return !isRevert && (away.Record == nil || !next.Flux.Images)
}

// sameService reports whether two fleet files run the same image with the same settings, whatever their capacity.
func sameService(a, b *spec.Fleet) bool {
	return a.Version.Digest == b.Version.Digest && sameSettings(a, b)
}

// sameSettings is like sameService, but ignores the image's tag and digest.
func sameSettings(a, b *spec.Fleet) bool {
	return maps.Equal(settings(a.WithCapacityOf(b)), settings(b))
}

// settings returns the values that a rollout brings besides the version.
func settings(f *spec.Fleet) map[string]string {
	out := *f
	out.Version = spec.Version{Image: f.Version.Image} // a wrong registry is a mistake like any other
	return rolledOut(&out)
}

// healthyFleet returns the fleet file that runs, or that an unfinished rollout would return to; nil if it is not known.
func healthyFleet(repo *rollout.Repo) (*spec.Fleet, error) {
	return fleetAt(repo, healthyCommit(repo))
}

// healthyCommit returns the commit before the unfinished rollout, or else the newest.
func healthyCommit(repo *rollout.Repo) string {
	if rec := repo.Unfinished(); rec != nil {
		return rec.Base
	}
	return repo.Head()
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
