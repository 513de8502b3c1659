package controller

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/barrage-im/barrage/fleet/gitops/rollout"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
)

// A return is a rollout to the fleet file from before the last finished one. No commit marks it: it follows from the
// fleet files, so every process sees the same, and earlier releases take it for any other rollout.

// maxStepsBack is how many returns in a row can each go further back. Without a limit, every plan would read the whole history.
const maxStepsBack = 4

// IsReturn implements rollout.History.
func (h history) IsReturn(base string) (bool, error) {
	undone, err := undoneBy(h.repo, base, h.fleet)
	return undone.Record != nil, err
}

// undoneBy returns the finished rollout before which the fleet was healthy with the fleet file f, apart from its capacity.
// It must be the last one up to the commit base that changed a setting or the image, not counting those
// that were undone. Its Record is nil if there is none.
func undoneBy(repo *rollout.Repo, base string, f *spec.Fleet) (attempt, error) {
	return undoneWithin(repo, base, f, maxStepsBack)
}

func undoneWithin(repo *rollout.Repo, base string, f *spec.Fleet, steps int) (attempt, error) {
	for {
		current, err := repo.Origin(base)
		rec := current.Rollout
		if err != nil || current.Previous == "" || rec != nil && (rec.Reshapes || rec.Done == "") {
			return attempt{}, err
		}
		previous, err := repo.Origin(current.Previous)
		if err != nil {
			return attempt{}, err
		}

		from := parseEarlier(previous.FleetFile)
		to := parseEarlier(current.FleetFile)
		wasHealthy := previous.Rollout == nil || !previous.Rollout.Failed
		switch {
		case from == nil || to == nil:
			return attempt{}, nil
		case sameService(from, to):
			// This only changed the capacity, or a new release rendered the same fleet file again.
			base = current.Previous
			continue
		case rec == nil || sameService(to, f):
			return attempt{}, nil
		case wasHealthy && sameService(from, f):
			return attempt{Record: rec, from: from, to: to}, nil
		case steps == 1:
			return attempt{}, nil
		}

		// If this rollout was a return, the next one may go further back.
		undone, err := undoneWithin(repo, rec.Base, to, steps-1)
		if undone.Record == nil {
			return attempt{}, err
		}
		base = undone.Base
	}
}

// revertedBy returns the rollout that a return undoes. It is nil for other rollouts, and for the revert of a revert,
// which goes forward again.
func revertedBy(repo *rollout.Repo, rec *rollout.Record) (*rollout.Record, error) {
	to := parseEarlier(repo.Describing(rec))
	if to == nil {
		return nil, nil
	}
	undone, err := undoneBy(repo, rec.Base, to)
	if undone.Record == nil {
		return nil, err
	}

	if earlier, err := revertedBy(repo, undone.Record); earlier != nil || err != nil {
		return nil, err
	}
	return undone.Record, nil
}

// revertsImage reports whether a rollout is a return that speaks against the image which it leaves. The repair of such a
// return does not: it only gives the newer image another try.
func revertsImage(repo *rollout.Repo, rec *rollout.Record) (bool, error) {
	to := parseEarlier(repo.Describing(rec))
	if to == nil {
		return false, nil
	}
	undone, err := undoneBy(repo, rec.Base, to)
	if undone.Record == nil || undone.to.Version.Digest == to.Version.Digest {
		return false, err
	}

	isRepair, err := revertsImage(repo, undone.Record)
	return !isRepair, err
}

// revertingReturn returns the return that has reverted the image of a healthy rollout, unless the fleet file asks for a
// retry. Its Record is nil if there is none. A return counts from its first wave on, and also while it is withdrawn,
// because image automation writes the reverted image again within minutes.
func (h history) revertingReturn(healthy *rollout.Record) (found attempt, err error) {
	records := h.repo.Attempts()
	newer := records[:slices.IndexFunc(records, func(rec *rollout.Record) bool { return rec.Newest == healthy.Newest })]

	for _, rec := range slices.Backward(newer) {
		to := parseEarlier(h.repo.Describing(rec))
		if rec.Reshapes || to == nil {
			continue
		}
		isRevert, err := revertsImage(h.repo, rec)
		if err != nil {
			return attempt{}, err
		}
		if isRevert {
			found = attempt{Record: rec, to: to}
		}

		// The return is over if its image is given up, or if the fleet goes on with another.
		hasItsImage := found.Record != nil && found.to.Version.Digest == to.Version.Digest
		givenUp := rec.Failed || rec.ImageReverted
		if hasItsImage && givenUp || !hasItsImage && hasStayed(rec) {
			found = attempt{}
		}
		if hasStayed(rec) {
			break
		}
	}

	if found.Record == nil || h.fleet.Version.Attempt > found.to.Version.Attempt {
		return attempt{}, nil
	}
	return found, nil
}

// returnUnderWay is revertingReturn for the image of the healthy fleet file.
func (h history) returnUnderWay(running *spec.Fleet) (attempt, error) {
	for a, err := range (history{repo: h.repo, fleet: running}).attemptsOfImage {
		if err != nil {
			return attempt{}, err
		}
		if hasStayed(a.Record) {
			return h.revertingReturn(a.Record)
		}
	}
	return attempt{}, nil
}

// CheckLevel implements rollout.History.
func (h history) CheckLevel(ctx context.Context) error {
	a, err := undoneBy(h.repo, h.repo.Head(), h.fleet)
	if a.Record == nil || a.Level == 0 { // if the level is not recorded, the first wave has to show it
		return err
	}

	levels := h.levels(ctx)
	if err = a.checkReturn(levels, time.Now()); err == nil {
		return nil
	}

	e := &barredError{kind: rollout.ErrLevel}
	e.Key = "version.digest"
	e.Cause = fmt.Sprintf("%s cannot be rolled back: core nodes use level %d, and this image understands level %d and would not start", a.Title, levels.Used, a.Level)
	e.Remedy = "roll out a newer version instead"
	if errors.Is(err, errLevelUnknown) {
		e.kind = errLevelUnknown
		e.Cause = fmt.Sprintf("the return from %s waits: %v", a.Title, errLevelUnknown)
		e.Remedy = levelUnknownRemedy
	}
	return e
}
