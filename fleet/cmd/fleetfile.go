package cmd

import (
	"bytes"
	"cmp"
	"encoding/json"

	"github.com/barrage-im/barrage/fleet/gitops/rollout"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
)

// onlyVersion reports whether two fleet files differ only in the image's tag and
// digest, which image automation changes without a signature.
func onlyVersion(before, after []byte) bool {
	same, err := equalExcept(before, after, func(f *spec.Fleet) { f.Version.Tag, f.Version.Digest = "", "" })
	return err == nil && same
}

// sameRollout is a rollout.SameFunc. A running rollout takes over new soaks and gates.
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
