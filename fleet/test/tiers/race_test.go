package main

import (
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func TestUninstrumentedPackagesCauseNoFalseRaces(t *testing.T) {
	need.Tier(t, need.Slow)
	need.Program(t, "gcc")

	var out strings.Builder
	args := []string{"-race", "only", "-packages", "./testdata/reuse", "quick", "-count=1"}
	if err := run(t.Context(), args, &out); err != nil {
		t.Errorf("got %v, want no report of a race\n%s", err, &out)
	}
}
