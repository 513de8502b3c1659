package ops_test

import (
	"os"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/ops"
)

func TestVersionOfBuild(t *testing.T) {
	const (
		commit = "8ff0775b33f4ed45df21f73f73944e739902db0c"
		stamp  = "20261229034006-8ff0775b33f4"
	)
	for _, c := range []struct{ name, module, revision, want string }{
		{"clone without tags", "v0.0.0-" + stamp, commit, ops.Unreleased + "." + stamp},
		{"commit after a tag", "v0.4.1-0." + stamp, commit, ops.Unreleased + "." + stamp},
		{"modified clone", "v0.0.0-" + stamp + "+dirty", commit, ops.Unreleased + "." + stamp + "+dirty"},
		{"tag", "v0.4.0", commit, "v0.4.0"},
		{"tag of a candidate", "v0.5.0-rc.1", commit, "v0.5.0-rc.1"},
		{"only a commit", "(devel)", commit, ops.Unreleased + "-8ff0775b33f4"},
		{"source archive", "(devel)", "", ops.Unreleased},
	} {
		info := &debug.BuildInfo{
			Main:     debug.Module{Version: c.module},
			Settings: []debug.BuildSetting{{Key: "vcs.revision", Value: c.revision}},
		}
		if got := ops.BuildOf(info).Version; got != c.want {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
	}
}

func TestComingVersionIsNotReleased(t *testing.T) {
	changelog, err := os.ReadFile("../../CHANGELOG.md")
	if err != nil {
		t.Fatal(err)
	}

	coming := strings.TrimSuffix(strings.TrimPrefix(ops.Unreleased, "v"), "-dev")
	if strings.Contains(string(changelog), "\n## "+coming+"\n") {
		t.Errorf("the changelog has the release %s; set ops.Unreleased to the next version", coming)
	}
}
