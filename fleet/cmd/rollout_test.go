package cmd

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/fleet/gitops/controller"
	"github.com/barrage-im/barrage/fleet/gitops/rollout"
	"github.com/barrage-im/barrage/fleet/gitops/rollout/gittest"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// A user changes the version and rolls it out.
func TestRollout(t *testing.T) {
	w := newWorld(t)
	w.edit(next, "1.5.0")
	out, err := w.run("rollout")
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	want := []string{"fleet: 1.5.0 for wave 1 of 3 (eu-1)", "fleet: 1.5.0 for wave 2 of 3 (us-1)", "fleet: 1.5.0 for wave 3 of 3 (ap-1)", "fleet: 1.5.0 runs everywhere and is healthy"}
	if got := w.subjects(); !slices.Equal(got, want) {
		t.Errorf("%q", got)
	}
	for _, c := range []string{"eu-1", "us-1", "ap-1"} {
		if w.runs(c) != next {
			t.Errorf("%s runs %s", c, w.runs(c))
		}
	}
	if w.show("fleet/fleet.yaml") != strings.TrimSpace(w.text()) {
		t.Error("the repository has another fleet file")
	}
	for _, wantText := range []string{"wave 1: eu-1: moved to 1.5.0 by ", "wave 1 is healthy; soaking for another 50ms", "every wave runs it and is healthy"} {
		if !strings.Contains(out, wantText) {
			t.Errorf("without %q:\n%s", wantText, out)
		}
	}
}

// A bad version is stopped in the first region. Afterwards the fleet file and the
// folders are as before, no matter who added the new fleet file to the repository.
func TestBadVersion(t *testing.T) {
	need.Tier(t, need.Slow)
	for name, pushed := range map[string]bool{"the command brings the fleet file": false, "it was pushed before": true} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			before := w.text()
			w.edit(bad, "1.5.0")
			if pushed {
				w.push("1.5.0")
			}
			out, err := w.run("rollout")
			if !errors.Is(err, rollout.ErrReverted) {
				t.Fatalf("got the error %v, want %v\n%s", err, rollout.ErrReverted, out)
			}
			wantError(t, err, "eu-1: barrage-edge failed at main@sha1:", "timeout waiting for Deployment")
			if w.runs("eu-1") != good || w.show("fleet/fleet.yaml") != strings.TrimSpace(before) {
				t.Errorf("eu-1 runs %s; the fleet file:\n%s", w.runs("eu-1"), w.show("fleet/fleet.yaml"))
			}
			if got := gittest.Git(t, w.remote, "log", "--format=%s", "main", "--", "clusters/us"); got != "the fleet" {
				t.Errorf("us saw %q", got)
			}
		})
	}
}

// Image automation does not sign its commits, but may still write a new version.
func TestUnsignedChangeIsLimitedToVersion(t *testing.T) {
	text := contentOf(t, example)
	for _, c := range []struct {
		old, new string
		want     bool
	}{
		{good, next, true},
		{"\nedge:", "\n\nedge:", true},
		{"registry.example.com/barrage\n", "registry.example.com/mine\n", false},
		{"soak: 10m", "soak: 0s", false},
		{"name: live", "nme: live", false},
	} {
		after := strings.Replace(text, c.old, c.new, 1)
		if after == text {
			t.Errorf("%q is not there", c.old)
		}
		if got := controller.OnlyVersion([]byte(text), []byte(after)); got != c.want {
			t.Errorf("%q for %q: %v", c.new, c.old, got)
		}
	}
}

func TestSignersAreKeys(t *testing.T) {
	w := newWorld(t)
	_, err := w.run("rollout", "--signers", w.desc)
	wantError(t, err, "--signers: ", "not a public SSH key")
}
