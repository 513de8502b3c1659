package e2e

import (
	"regexp"
	"slices"
	"testing"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// The search must find known bugs of earlier releases, and the same seeds must pass with the working tree.
func TestSearchFindsReleasedBugs(t *testing.T) {
	need.Tier(t, need.Full)
	needSearch(t)
	t.Setenv("BARRAGE_FAULTS", "")
	for _, bug := range []struct {
		release string
		fault   string
		seed    uint64
		symptom string
	}{
		{"0.3.0", "rolling-replacement", 1, `BROKEN service: all processes were ready.*`},
		{"0.3.0", "disk-nearly-full", 4, `BROKEN service: .* got no .*`},
		{"0.3.0", "copy-before-move", 7, `BROKEN (history|exit: .*the leader has other entries).*`},
		{"0.3.0", "region-removed", 10, `BROKEN service: all processes were ready.*`},
		{"0.5.0", "namesake", 10001, `BROKEN displaced: .* was replaced by the stranger.*`},
		{"0.5.0", "addresses-swapped", 10006, `BROKEN survival.*`},
	} {
		released := releases[slices.IndexFunc(releases, func(r release) bool { return r.name == bug.release })].asShipped().program(t)
		t.Run(bug.fault+"/released", func(t *testing.T) {
			out, _, err := execSeed(t, released, bug.seed, t.TempDir())
			wantText(t, string(out), "schedule: ["+bug.fault)
			found := regexp.MustCompile(bug.symptom).Find(out)
			if err == nil || found == nil {
				t.Fatalf("seed %d: want a failure that matches %q:\n%s", bug.seed, bug.symptom, out)
			}
			t.Logf("%s", found)
		})
		t.Run(bug.fault+"/fixed", func(t *testing.T) {
			out, _, err := execSeed(t, rig.Binary(t), bug.seed, t.TempDir())
			succeed(t, commandError(string(out), err))
		})
	}
}
