package need

import (
	"cmp"
	"flag"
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
	Quick   TierName = "quick"   // every test that declares no tier: a few seconds at most
	Smoke   TierName = "smoke"   // the few tests on real processes that every change waits for
	Slow    TierName = "slow"    // takes seconds, or needs root or a program that make test does not install
	Long    TierName = "long"    // takes too long for the race detector
	Lint    TierName = "lint"    // analyses the source of all packages and their dependencies
	Upgrade TierName = "upgrade" // builds earlier releases from the Git history
	Faults  TierName = "faults"  // the fault search
	Hosts   TierName = "hosts"   // boots systemd, or runs containers
	Series  TierName = "series"  // reads public time series, which are not in the repository
	Texts   TierName = "texts"   // reads public word lists and chat, which are not in the repository
	Full    TierName = "full"    // takes too long for CI
	History TierName = "history" // stores ten million messages
	Soak    TierName = "soak"    // runs for as long as it is told to
)

var tiers = []TierName{Quick, Smoke, Slow, Long, Lint, Upgrade, Faults, Hosts, Series, Texts, Full, History, Soak}

// TiersVariable is the environment variable that selects tiers. See ParseTiers for its format.
const TiersVariable = "BARRAGE_TIERS"

// Tier skips the test unless its tier is selected. The call must be the first statement of a
// Test function, where make looks for it.
func Tier(t testing.TB, tier TierName) {
	t.Helper()
	selected, err := ParseTiers(cmp.Or(os.Getenv(TiersVariable), defaultTiers()))
	if err != nil {
		t.Fatalf("%s: %v", TiersVariable, err)
	}
	if tier != Quick && !slices.Contains(selected, tier) {
		t.Skipf("needs %s=%s", TiersVariable, tier)
	}
}

// defaultTiers applies when TiersVariable is not set.
func defaultTiers() string {
	switch {
	case testing.Short():
		return string(Quick)
	case flag.Lookup("test.run").Value.String() != "": // a test that is requested by name always runs
		return "all"
	}
	return string(Smoke)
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
