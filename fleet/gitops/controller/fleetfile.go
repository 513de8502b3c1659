package controller

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"

	"github.com/barrage-im/barrage/fleet/gitops/rollout"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
)

// OnlyVersion reports whether two fleet files differ only in the image's tag and
// digest, which image automation changes without a signature.
func OnlyVersion(before, after []byte) bool {
	same, err := equalExcept(before, after, func(f *spec.Fleet) { f.Version.Tag, f.Version.Digest = "", "" })
	return err == nil && same
}

// sameRollout reports whether two fleet files differ at most in the soaks and gates of their waves.
// Such a change starts no new rollout: the running one continues with the new values.
func sameRollout(a, b []byte) (bool, error) {
	return equalExcept(a, b, func(f *spec.Fleet) {
		for i, w := range f.Waves {
			f.Waves[i] = spec.Wave{Regions: w.Regions}
		}
	})
}

// equalExcept compares the values of two fleet files after ignore has cleared some of them.
// An invalid first file only counts as different, but an invalid second one is an error.
func equalExcept(a, b []byte, ignore func(*spec.Fleet)) (bool, error) {
	first, firstErr := spec.Parse(rollout.FleetFile, a)
	second, secondErr := spec.Parse(rollout.FleetFile, b)
	if firstErr != nil || secondErr != nil {
		return false, secondErr
	}

	values := func(f *spec.Fleet) ([]byte, error) {
		f.Warnings = nil // they have line numbers
		ignore(f)
		return json.Marshal(f)
	}
	firstValues, firstErr := values(first)
	secondValues, secondErr := values(second)
	return bytes.Equal(firstValues, secondValues), cmp.Or(firstErr, secondErr)
}

// checkMerged returns an error unless text has the same values as the fleet file on the source branch.
func checkMerged(repo *rollout.Repo, text []byte) error {
	wanted, err := repo.Wanted()
	if err != nil {
		return err
	}

	same, err := equalExcept(text, wanted, func(*spec.Fleet) {})
	if err == nil && !same {
		err = fmt.Errorf("the branch %s has another fleet file; merge your change there, or run git pull", repo.Source)
	}
	return err
}
