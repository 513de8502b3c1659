package e2e

import (
	"regexp"
	"slices"
	"testing"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// The search must find four known bugs of release 0.3.0, and the same seeds must pass with the working tree.
func TestSearchFindsReleasedBugs(t *testing.T) {
	need.Tier(t, need.Full)
	needSearch(t)
	t.Setenv("BARRAGE_FAULTS", "")
	released := releases[slices.IndexFunc(releases, func(r release) bool { return r.name == "0.3.0" })].asShipped().program(t)
	for _, bug := range []struct {
		fault   string
		seed    uint64
		symptom string
	}{
		{"rolling-replacement", 1, `BROKEN service: all processes were ready.*`},
		{"disk-nearly-full", 4, `BROKEN service: .* got no .*`},
		{"copy-before-move", 7, `BROKEN (history|exit: .*the leader has other entries).*`},
		{"region-removed", 10, `BROKEN service: all processes were ready.*`},
	} {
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
