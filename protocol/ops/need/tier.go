package need

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

// A TierName names a group of tests that are run together.
type TierName string

// The tiers. docs/internals/development.md says which target runs each.
const (
	Quick   TierName = "quick"   // every test that declares no tier: about a second at most
	Smoke   TierName = "smoke"   // the few tests on real processes that every change waits for
	Slow    TierName = "slow"    // takes seconds, or needs root or a program that make test does not install
	Long    TierName = "long"    // takes too long for the race detector
	Upgrade TierName = "upgrade" // builds earlier releases from the Git history
	Faults  TierName = "faults"  // the fault search
	Series  TierName = "series"  // reads public time series, which are not in the repository
	Texts   TierName = "texts"   // reads public word lists and chat, which are not in the repository
	Full    TierName = "full"    // takes too long for CI
	Soak    TierName = "soak"    // runs for as long as it is told to
)

var tiers = []TierName{Quick, Smoke, Slow, Long, Upgrade, Faults, Series, Texts, Full, Soak}

// TiersVariable is the environment variable that selects tiers. See ParseTiers for its format.
const TiersVariable = "BARRAGE_TIERS"

// Tier skips the test unless its tier is selected. By default that is only Smoke, and with
// -short none. The call must be the first statement of a Test function, where make looks for it.
func Tier(t *testing.T, tier TierName) {
	t.Helper()
	byDefault := Smoke
	if testing.Short() {
		byDefault = Quick
	}
	selected, err := ParseTiers(cmp.Or(os.Getenv(TiersVariable), string(byDefault)))
	if err != nil {
		t.Fatalf("%s: %v", TiersVariable, err)
	}
	if !slices.Contains(selected, tier) {
		t.Skipf("needs %s=%s", TiersVariable, tier)
	}
}

// ParseTiers parses a comma-separated list of tiers, or the word "all".
func ParseTiers(list string) ([]TierName, error) {
	if list == "all" {
		return slices.Clone(tiers), nil
	}
	var parsed []TierName
	for name := range strings.SplitSeq(list, ",") {
		tier := TierName(strings.TrimSpace(name))
		if !slices.Contains(tiers, tier) {
			return nil, fmt.Errorf("unknown tier %q; want all, or a comma-separated list from %v", tier, tiers)
		}
		parsed = append(parsed, tier)
	}
	return parsed, nil
}
