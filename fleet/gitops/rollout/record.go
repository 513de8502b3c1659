package rollout

import (
	"fmt"
	"slices"
	"time"

	"github.com/barrage-im/barrage/fleet/gitops/gitrepo"
)

// A Record is one rollout, as recorded in the commits of the repository.
type Record struct {
	ID, Title, Version string
	Base               string // commit before the first wave
	Moved              []Moved
	Waves              int   // number of waves in total, without the skipped ones
	Skipped            []int // the fleet file's waves in which nothing changes, in order and counted from 0
	Level              int   // level that the previous version understands; 0: not known
	LevelAfter         int   // the same for this version; it is known only once the rollout has ended
	// Reshapes is true if the rollout changes the core's members or disks. Moved then lists its steps instead
	// of waves. It must not be undone with a Rollback, which would stop nodes that vote.
	Reshapes bool
	goal     string // the step that has committed the fleet file towards which it reshapes

	// Each of these commits is empty if there is none. A rollout may have all three.
	Done      string // the commit that ended the rollout and kept the version
	Reverting string // the commit that began a rollback
	Reverted  string // the commit that completed the rollback

	Restored bool // the rollback has restored all files
	Failed   bool // the version was unhealthy, or was rolled back by hand
	Unproven bool // it counts as failed, but nothing shows that the change was at fault
	Retried  bool // it was withdrawn to be tried again
	ByHand   bool // an operator's command began the rollback; releases up to 0.5.0 do not record that
	Kept     bool // it has ended early, and could not be rolled back
	// ImageReverted is true if the rollout was undone because Git asked for the previous image.
	ImageReverted bool
	Evidence      string // from the message of Reverting, or else of Done

	Newest  string    // the rollout's newest commit
	Updated time.Time // of that commit
}

// UnderWay reports whether the rollout or its rollback has not ended.
func (r *Record) UnderWay() bool {
	return r != nil && r.Reverted == "" && (r.Done == "" || r.Reverting != "")
}

// WaveTimes returns when each wave began.
func (r *Record) WaveTimes() (times []time.Time) {
	for i, m := range r.Moved {
		if i == 0 || m.Wave != r.Moved[i-1].Wave {
			times = append(times, m.At)
		}
	}
	return times
}

// waveOfFleetFile converts the index of a wave among those that the rollout moves to its index in the fleet file.
func (r *Record) waveOfFleetFile(index int) int {
	for _, skipped := range r.Skipped {
		if skipped <= index {
			index++
		}
	}
	return index
}

// waveOfRollout is the inverse of waveOfFleetFile.
func (r *Record) waveOfRollout(index int) int {
	skippedBefore, _ := slices.BinarySearch(r.Skipped, index)
	return index - skippedBefore
}

// lastMove returns the commit of the newest wave or step.
func (r *Record) lastMove() string { return r.Moved[len(r.Moved)-1].Commit }

// ending returns the trailers of a commit that moves no wave.
func (r *Record) ending(end, cause string) Trailers {
	return Trailers{Rollout: r.ID, Title: r.Title, Version: r.Version, End: end, Cause: cause}
}

// Rollouts returns the rollouts in the repository's history, the newest first.
func (r *Repo) Rollouts() ([]*Record, error) { return r.records, r.recordsErr }

// Attempts returns the rollouts, followed by those whose signer's key has been removed since. Their
// failures still count.
func (r *Repo) Attempts() []*Record {
	if r.signers == nil {
		return r.records
	}
	unverified, _ := readRecords(r.log(), func(string) bool { return true }) // only trusted commits must be valid
	return slices.Concat(r.records, unverified)
}

// Unfinished returns the newest rollout if its waves or their rollback have not ended, or else nil.
func (r *Repo) Unfinished() *Record {
	if len(r.records) == 0 || !r.records[0].UnderWay() || r.records[0].Reshapes {
		return nil
	}
	return r.records[0]
}

// readRecords rebuilds the rollouts from the trailers of the commits in log. Both lists have the newest first.
// It skips commits that are not trusted, because a record decides which files a rollback signs.
func readRecords(log []gitrepo.Commit, trusted func(commit string) bool) (records []*Record, err error) {
	byID := map[string]*Record{}
	for _, commit := range slices.Backward(log) {
		trailers, body, err := parseMessage(commit.Message)
		if trailers.Rollout == "" || !trusted(commit.Hash) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("commit %s of rollout %s: %w; it may have been written by hand", commit.Hash, trailers.Rollout, err)
		}

		rec := byID[trailers.Rollout]
		isFirstWave := trailers.End == "" && trailers.Wave == 0
		ended := rec != nil && (rec.Done != "" || rec.Reverting != "") // an id can repeat within a second
		if isFirstWave && (rec == nil || ended) {
			rec = &Record{ID: trailers.Rollout, Title: trailers.Title, Base: commit.Parent(), Level: trailers.Level, Reshapes: trailers.Reshapes}
			byID[rec.ID] = rec
		}

		if rec != nil { // otherwise it began before the log
			rec.add(commit, trailers, body)
			// Records are ordered by their newest commit, so this one moves to the end.
			records = append(slices.DeleteFunc(records, func(o *Record) bool { return o == rec }), rec)
		}
	}

	slices.Reverse(records)
	return records, nil
}

// add updates the record with the rollout's next commit.
func (r *Record) add(commit gitrepo.Commit, trailers Trailers, body string) {
	if r.goal == "" || trailers.Version != r.Version {
		r.goal = commit.Hash
	}

	r.Title = trailers.Title
	r.Version = trailers.Version
	r.Newest = commit.Hash
	r.Updated = commit.Time

	switch {
	case trailers.End == "":
		r.Waves = max(r.Waves, trailers.Waves)
		r.Skipped = trailers.Skipped
		r.Moved = append(r.Moved, Moved{
			Wave: r.waveOfFleetFile(trailers.Wave), Clusters: trailers.Clusters, Commit: commit.Hash,
			At: commit.Time, Before: trailers.Before, FailingBefore: trailers.FailingBefore,
		})
	case trailers.End == endDone:
		r.Done = commit.Hash
		r.Evidence = body
		r.Failed = trailers.Cause == causeFailed
		r.Kept = trailers.Cause != ""
		r.LevelAfter = trailers.LevelAfter
	case r.Reverting == "": // the first commit of a rollback
		r.Reverting = commit.Hash
		r.Evidence = body
		r.Failed = trailers.Cause != causeWithdrawn
		r.Unproven = trailers.Cause == causeUnproven
		r.Retried = trailers.Retried
		r.ByHand = trailers.ByHand
		r.ImageReverted = trailers.ImageReverted
	}

	r.Restored = trailers.End == endRestored || trailers.End == endReverted
	if trailers.End == endReverted {
		r.Reverted = commit.Hash
	}
}
