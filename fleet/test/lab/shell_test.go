//go:build linux

package main

import (
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"
)

// withoutLab returns an operator who has a shell, but no clusters.
func withoutLab(t *testing.T) *fleet {
	h := newHarness(t, t.TempDir())
	return &fleet{harness: h, t: t, tutorial: tutorial{t: t, crashes: h.crashed, dir: t.TempDir(), state: h.state, names: strings.NewReplacer()}}
}

// Each case must fail, so it runs in a process of its own.
func TestBackgroundCrashEndsTheTest(t *testing.T) {
	const child = "BARRAGE_LAB_CRASH"
	for name, block := range map[string]func(*fleet){
		"command": func(f *fleet) { _, _ = f.try("sleep 60") },
		"poll":    func(f *fleet) { f.within(time.Hour, "never", func() bool { return false }) },
		"pause":   func(f *fleet) { f.sleep(time.Hour) },
	} {
		t.Run(name, func(t *testing.T) {
			if os.Getenv(child) != "" {
				f := withoutLab(t)
				defer f.sh("echo cleanup | tr a-z A-Z")
				f.background("sh -c 'echo last words | tr a-z A-Z; exit 3'")
				block(f)
				return
			}
			cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run", t.Name(), "-test.timeout=30s")
			cmd.Env = append(os.Environ(), child+"=1")
			out, _ := cmd.CombinedOutput()
			for _, want := range []string{"--- FAIL", "exited early: exit status 3", "LAST WORDS", "CLEANUP"} {
				if !strings.Contains(string(out), want) {
					t.Fatalf("want %q in:\n%s", want, indent(string(out)))
				}
			}
		})
	}
}

func TestBackgroundExpectedExitsAreNoFailure(t *testing.T) {
	f := withoutLab(t)
	f.background("sleep 600") // until the test ends
	server := f.background(`env --default-signal=INT sh -c 'trap "exit 0" INT; echo ready; while sleep 0.1; do :; done'`)
	f.wait("the server is ready", func() bool { return server.output() != "" })
	server.stop()
	f.serve(`sh -c 'echo ready; until rm stop; do sleep 0.1; done; exit 1'`)
	f.sh("touch stop; while [ -e stop ]; do sleep 0.1; done")
	if f.job("false").wait() == nil {
		t.Error("a failed job returned no error")
	}
}

// A task reads the shell's state while the next command may be saving it.
func TestShellStateIsNeverPartial(t *testing.T) {
	f := withoutLab(t)
	f.sh("export ZZ=kept")
	reader := f.job(`bash -c 'until [ -e stop ]; do ZZ=; . "$0"/env; [ "$ZZ" ] || exit 1; done' ` + f.tutorial.state)
	for range 20 {
		f.sh("true")
	}
	f.sh("touch stop")
	if err := reader.wait(); err != nil {
		t.Errorf("a variable was missing: %v", err)
	}
}
