package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
)

// errAddressesUnknown is no verdict, because the cluster may respond at any time.
var errAddressesUnknown = errors.New("the rollback would delete Services that core nodes may already use")

// CheckAddresses returns ErrLevel if the rollback of rec would delete the Services through which core nodes now reach
// each other. Without a quorum, they could not agree on their old addresses again.
func (f *Fleet) CheckAddresses(ctx context.Context, rec *Record) error {
	if f.Readdressed == nil {
		return nil
	}

	before, errBefore := f.Repo.Files(rec.Base)
	after, errAfter := f.Repo.Files(rec.lastMove())
	if err := cmp.Or(errBefore, errAfter); err != nil {
		return err
	}
	readdressed, err := f.Readdressed(before, after)
	if err != nil || len(readdressed) == 0 {
		return err
	}

	// A core that has never been ready with the new addresses needs the rollback.
	seen := f.Observe(ctx, nil)
	for _, cluster := range readdressed {
		if _, exists := seen[cluster]; !exists {
			continue // it is gone for good
		}
		current, err := f.Repo.Current(path.Join(f.Folders(cluster), coreFolder))
		if err != nil {
			return err
		}

		hasApplied := func(p Part) bool {
			return p.Name == corePart && !p.NoAddress && slices.Contains(current.Revisions, p.Applied)
		}
		if rec.Done != "" || slices.ContainsFunc(seen[cluster].Parts, hasApplied) {
			return fmt.Errorf("%w: that would delete the Services through which the core nodes of %s are now reached, and can cost core its majority; "+
				"keep their addresses, and roll out a correction instead", ErrLevel, cluster)
		}
		if o := seen[cluster]; !o.Known {
			return fmt.Errorf("%w, and %s is unknown: %s; wait for it, or run barrage fleet rollback --unchecked", errAddressesUnknown, cluster, o.Why)
		}
	}
	return nil
}
