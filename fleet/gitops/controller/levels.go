package controller

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"sync"
	"time"

	"github.com/barrage-im/barrage/fleet/gitops/observe"
	"github.com/barrage-im/barrage/fleet/gitops/rollout"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
)

// levelStaysFor is how long the level cannot rise after a rollout has ended. It is half of core's default for
// level_after, because another clock may have dated the commit.
const levelStaysFor = 30 * time.Minute

// errLevelUnknown is no verdict, because a core node may respond at any time.
var errLevelUnknown = errors.New("no core node reports its level, which may have risen beyond what the previous version can read")

const levelUnknownRemedy = "bring back a core node, or roll out a newer version. If you know that the level has not risen, run barrage fleet rollback --unchecked"

// checkReturn returns an error unless the version before a rollout can read core's data. a.from and a.to may be nil.
func (a attempt) checkReturn(levels rollout.Levels, now time.Time) error {
	switch {
	case a.from != nil && a.to != nil && a.from.Version.Digest == a.to.Version.Digest:
		return nil
	case levels.Used > 0:
		return a.Returnable(levels)
	case a.levelMayHaveRisen(now):
		return fmt.Errorf("%w; %s", errLevelUnknown, levelUnknownRemedy)
	}
	return nil
}

// levelMayHaveRisen reports whether the rollout's record leaves it open that core uses a higher level than before.
func (a attempt) levelMayHaveRisen(now time.Time) bool {
	pinned := a.Done == ""
	checkedBefore := a.Reverting != ""
	hasNoNewerLevel := a.LevelAfter > 0 && a.LevelAfter <= a.Level
	tooEarly := !a.Kept && a.to != nil && !setsLevelAfter(a.to) && now.Sub(a.Updated) < levelStaysFor
	return !pinned && !checkedBefore && !hasNoNewerLevel && !tooEarly
}

// levelAfterKey matches core's setting level_after as a key, a flag or an environment variable.
var levelAfterKey = regexp.MustCompile(`(?i)level[-_]after`)

// setsLevelAfter reports whether a fleet file has that setting anywhere, which includes its patches.
func setsLevelAfter(f *spec.Fleet) bool {
	for path, value := range values(f) {
		if levelAfterKey.MatchString(path + value) {
			return true
		}
	}
	return false
}

// levels queries the core nodes of all clusters for their levels. Nodes that do not
// respond are left out, because a new version that does not start must not prevent the
// rollback to the previous one.
func levels(ctx context.Context, f *spec.Fleet, kubeconfig string) (all rollout.Levels) {
	ctx, cancel := context.WithTimeout(ctx, observe.Timeout)
	defer cancel()

	var group sync.WaitGroup
	var mu sync.Mutex // guards all
	for _, r := range f.Regions {
		for _, c := range r.Clusters {
			group.Go(func() {
				cluster, err := OpenCluster(f, kubeconfig, c.Name)
				if err != nil {
					return
				}
				found := cluster.Levels(ctx, spec.OpsPort)

				mu.Lock()
				defer mu.Unlock()
				all = all.With(found)
			})
		}
	}
	group.Wait()
	return all
}
