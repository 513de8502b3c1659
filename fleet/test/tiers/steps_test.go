package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// Each target notes that it ran. Two of them fail until the file "fixed" exists.
const stepsMakefile = `
group:
	@bash steps tier good
tier:
	@echo tier $(TESTS) >>ran
	@test -e fixed || { echo PKG=./core TESTS=TestA >"$$FAILED_TESTS"; exit 1; }
linter:
	@echo linter "$(DIR)" >>ran
	@test -e fixed
good:
	@echo good >>ran
`

func TestStepsRunAllAndRepeatOnlyFailures(t *testing.T) {
	need.Program(t, "make")

	// The script is copied, because go test notices changes only in files that a test has read.
	dir := t.TempDir()
	script := filepath.Join(dir, "steps")
	writeFile(t, script, readFile(t, "../../../.ci/steps"))
	writeFile(t, filepath.Join(dir, "Makefile"), stepsMakefile)

	wantSteps := func(wantRan string, wantFailure bool, args ...string) string {
		t.Helper()
		writeFile(t, filepath.Join(dir, "ran"), "")

		cmd := exec.CommandContext(t.Context(), "bash", append([]string{script}, args...)...)
		cmd.Dir = dir
		cmd.Env = []string{"PATH=" + os.Getenv("PATH")}
		output, err := cmd.CombinedOutput()

		if (err != nil) != wantFailure {
			t.Fatalf("%q: got error %v, want a failure: %t\n%s", args, err, wantFailure, output)
		}
		if ran := readFile(t, filepath.Join(dir, "ran")); ran != wantRan {
			t.Fatalf("%q: ran %q, want %q", args, ran, wantRan)
		}
		return string(output)
	}

	output := wantSteps("linter a b\ntier\ngood\n", true, "linter DIR='a b'", "group NO_SKIPS=1")
	const wantList = "  make linter DIR='a b'\n  make tier NO_SKIPS=1 PKG=./core TESTS=TestA\n"
	if !strings.Contains(output, wantList) {
		t.Errorf("got the output\n%s\nwant it to list\n%s", output, wantList)
	}

	// Other targets that run in between must not make it forget the failures.
	wantSteps("good\n", false, "good")
	wantSteps("linter a b\n", true, "linter DIR='a b'")
	wantSteps("linter a b\ntier TestA\n", true, "--failed")

	writeFile(t, filepath.Join(dir, "fixed"), "")
	wantSteps("linter a b\ntier TestA\n", false, "--failed")
	wantSteps("", true, "--failed")
}

func writeFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
