package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/barrage-im/barrage/fleet/gitops/change"
	"github.com/barrage-im/barrage/fleet/gitops/rollout"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
)

// A Rollback undoes the newest rollout at an operator's request.
type Rollback struct {
	Access
	Every        time.Duration // between two steps
	IgnoreQuorum bool
	// Unchecked skips the checks of the core nodes' level and addresses, and for a running revert. If no cluster can
	// be read, it restores all files at once.
	Unchecked bool

	Logf      func(format string, args ...any) // the steps that undo a reshaping
	Progressf func(format string, args ...any) // what a rollback of waves waits for
	Warnf     func(format string, args ...any)
}

// A RollbackResult says what a Rollback has done.
type RollbackResult struct {
	Reshaped bool // it has undone a change of nodes or disks; the other fields are not set

	Version  string // title of the rollout
	Commit   string // that began the rollback
	Waves    int    // that the rollout had moved
	Complete bool   // the clusters run the old version
}

// Run returns when the rollback has ended. why goes into its commits.
func (b *Rollback) Run(ctx context.Context, repo *rollout.Repo, f *spec.Fleet, why string) (*RollbackResult, error) {
	records, err := repo.Rollouts()
	if err != nil {
		return nil, err
	}
	if len(records) == 0 {
		return nil, errors.New("there was no rollout yet: nothing to roll back")
	}

	newest := records[0]
	if newest.Reverted != "" && newest.Retried {
		return nil, fmt.Errorf("%s was withdrawn by %s, and will begin again while the fleet file asks for it; to stop that, revert the change, or merge a file %s",
			newest.Title, newest.Reverted[:12], rollout.PausedFile)
	}
	if newest.Reverted != "" {
		return nil, fmt.Errorf("%s was already rolled back by %s; to run an older version, change the fleet file and roll it out", newest.Title, newest.Reverted[:12])
	}
	if err := checkNotMoved(repo, newest); err != nil {
		return nil, err
	}

	if !b.Unchecked {
		if err := checkNotReverting(repo, newest); err != nil {
			return nil, err
		}
	}

	reshaped, err := b.reshapeBack(ctx, repo, newest, why)
	if err != nil {
		return nil, err
	}
	if reshaped {
		return &RollbackResult{Reshaped: true}, nil
	}

	if err := b.restore(ctx, repo, f, newest, why); err != nil {
		return nil, err
	}

	// Read the record again, because the rollback has added commits to it.
	if records, err = repo.Rollouts(); err != nil {
		return nil, err
	}
	return &RollbackResult{
		Version:  newest.Title,
		Commit:   records[0].Reverting,
		Waves:    len(records[0].WaveTimes()),
		Complete: !records[0].UnderWay(),
	}, nil
}

// checkNotMoved refuses to undo a rollout from before the fleet moved to another branch or repository.
// The old files would point Flux at the former branch, whose files point it back at this one.
func checkNotMoved(repo *rollout.Repo, rec *rollout.Record) error {
	text, _ := repo.Show(repo.Head(), rollout.FleetFile) // without a valid one, there is nothing to compare
	current, currentErr := spec.Parse(rollout.FleetFile, text)
	recorded, recordedErr := spec.Parse(rollout.FleetFile, repo.Describing(rec))

	otherBranch := recordedErr == nil && recorded.Git.Branch != repo.Branch
	bothValid := recordedErr == nil && currentErr == nil
	movedSince := bothValid && (recorded.Git.URL != current.Git.URL || recorded.Git.Branch != current.Git.Branch)
	if otherBranch || movedSince {
		return fmt.Errorf("%s was rolled out before the fleet moved to this branch, so its files cannot be restored; describe the earlier version, and roll that out", rec.Title)
	}
	return nil
}

// checkNotReverting refuses to undo a revert whose waves are under way. An operator who finds those too slow expects
// a rollback to hurry them. It would do the opposite, and bar the older image.
func checkNotReverting(repo *rollout.Repo, rec *rollout.Record) error {
	if !rec.UnderWay() || rec.Reverting != "" || rec.Reshapes {
		return nil
	}

	reverted, err := revertedBy(repo, rec)
	if reverted == nil {
		return err
	}

	// The revert has barred the image that it leaves.
	undo := "revert it on the branch " + repo.Source
	older := parseEarlier(repo.Describing(rec))
	newer := parseEarlier(repo.Describing(reverted))
	if newer != nil && newer.Version.Digest != older.Version.Digest {
		undo += fmt.Sprintf(", with version.attempt: %d in the same commit", older.Version.Attempt+1)
	}

	return fmt.Errorf("a revert of the last rollout (%s) is at wave %d of %d, and a rollback would undo that revert; "+
		"let the revert finish (barrage fleet status). If the revert itself does harm, %s: it is then withdrawn from all regions at once",
		reverted.Title, len(rec.WaveTimes()), rec.Waves, undo)
}

// restore runs a rollback until it ends. It acts on the clusters that the repository has files for,
// which may differ from those in the fleet file.
func (b *Rollback) restore(ctx context.Context, repo *rollout.Repo, f *spec.Fleet, rec *rollout.Record, why string) error {
	s, err := b.Survey(repo, f)
	if err != nil {
		return err
	}
	f, _ = s.Waves()
	fleet := Options{Access: b.Access, IgnoreQuorum: b.IgnoreQuorum}.fleet(repo, &observer{fleet: f, kubeconfig: b.Kubeconfig}, b.Progressf)
	back := &rollout.Rollback{Fleet: &fleet, ID: rec.ID, Evidence: why, ByHand: true}
	if !b.Unchecked && !rec.Restored {
		if err := checkRollback(ctx, &fleet, rec); err != nil {
			return err
		}
	}

	isKnown := func(r ClusterStatus) bool { return r.Known }
	if !b.Unchecked || slices.ContainsFunc(ReadClusters(ctx, f, b.Kubeconfig), isKnown) {
		return rollout.Repeat(ctx, b.Every, back.Step)
	}

	// Nothing can be observed, so stop as soon as the files are restored.
	b.Warnf("no cluster can be read, so core nodes may restart together, and nothing confirms that the old version runs")
	fleet.Voters = nil // turns off the quorum checks of back, which points to fleet
	return rollout.Repeat(ctx, b.Every, func(ctx context.Context) (string, error) {
		waits, err := back.Step(ctx)
		if rec := repo.Unfinished(); rec != nil && rec.Restored {
			waits = "" // ends Repeat
		}
		return waits, err
	})
}

// checkRollback returns an error if core might not work with the files from before a rollout.
func checkRollback(ctx context.Context, fleet *rollout.Fleet, rec *rollout.Record) error {
	if rec.Reverting == "" {
		if err := fleet.CheckAddresses(ctx, rec); err != nil {
			return err
		}
	}

	from, err := fleetAt(fleet.Repo, rec.Base)
	if err != nil {
		return err
	}
	a := attempt{Record: rec, from: from, to: parseEarlier(fleet.Repo.Describing(rec))}
	return a.checkReturn(fleet.Levels(ctx), time.Now())
}

// reshapeBack undoes a rollout that has changed nodes or disks, by rolling out the previous fleet file.
// For any other rollout it does nothing and returns false, because restoring the old files is enough.
func (b *Rollback) reshapeBack(ctx context.Context, repo *rollout.Repo, rec *rollout.Record, why string) (bool, error) {
	layout := func(commit string) (change.Layout, error) {
		files, err := repo.Files(commit)
		if err != nil {
			return nil, err
		}
		return change.Read(files)
	}
	before, errBefore := layout(rec.Base)
	now, errNow := layout(repo.Head())
	if err := cmp.Or(errBefore, errNow); err != nil {
		return false, err
	}
	sameShape := len(before) == 0 || before.SameShape(now)
	if !rec.Reshapes && sameShape {
		return false, nil
	}

	if repo.TwoBranches() {
		return true, fmt.Errorf("the newest rollout changed nodes, regions or disks; to undo it, revert its fleet file on the branch %s", repo.Source)
	}

	// The goal is an earlier fleet file that fits the old layout. An interrupted rollback has already recorded it.
	texts, err := repo.FleetFiles(rec.Base)
	resumed := rec.Reshapes && rec.Title == titleRollback
	if resumed {
		if !rec.UnderWay() {
			return true, errors.New("the newest rollout was itself a rollback; change the fleet file and roll it out")
		}
		texts = make([][]byte, 1)
		texts[0], err = repo.Show(rec.Moved[len(rec.Moved)-1].Commit, rollout.FleetFile)
	}
	if err != nil {
		return true, err
	}

	for _, text := range texts {
		if f, err := spec.Parse(rollout.FleetFile, text); err == nil && (resumed || before.Fits(f)) {
			r := &Runner{Options: Options{Access: b.Access}, Repo: repo, Fleet: f, Text: text, rollbackReason: why, Logf: b.Logf}
			defer r.close()
			return true, rollout.Repeat(ctx, b.Every, r.Step)
		}
	}
	return true, errors.New("the repository has no fleet file with the earlier nodes and disks: describe them, and roll that out")
}
