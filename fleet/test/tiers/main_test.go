package main

import (
	"encoding/json"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

const samples = "./testdata/plain ./testdata/locks ./testdata/norace"

// results runs tiers on the sample packages, and returns the result of each test.
func results(t *testing.T, args ...string) ([]string, error) {
	t.Helper()
	var out strings.Builder
	err := run(t.Context(), append([]string{"-packages", samples}, args...), &out)
	var got []string
	for line := range strings.Lines(out.String()) {
		var event struct{ Action, Package, Test string }
		if err := json.Unmarshal([]byte(line), &event); err != nil {
			t.Fatalf("%q: %v", line, err)
		}
		if event.Test != "" && slices.Contains([]string{"pass", "fail", "skip"}, event.Action) {
			got = append(got, event.Action+" "+path.Base(event.Package)+"."+event.Test)
		}
	}
	slices.Sort(got)
	return got, err
}

func TestRunSelectsByDeclaration(t *testing.T) {
	for tier, want := range map[string][]string{
		"quick": {"pass locks.TestSameName", "pass plain.TestLongNames"},
		"slow":  {"pass plain.TestSameName", "skip plain.TestMissingProgram"},
		"long":  {"fail norace.TestFails"},
	} {
		got, err := results(t, tier)
		if !slices.Equal(got, want) || (err != nil) != (tier == "long") {
			t.Errorf("%s: got %q, %v; want %q", tier, got, err, want)
		}
	}
}

func TestQuickCompilesPackagesWithoutTests(t *testing.T) {
	var out strings.Builder
	err := run(t.Context(), []string{"-packages", "./testdata/plain ./testdata/broken", "quick"}, &out)
	if err == nil || !strings.Contains(out.String(), "undefined") {
		t.Errorf("got %v, want a build error\n%s", err, &out)
	}
}

func TestRunRejectsEmptySelection(t *testing.T) {
	for tier, want := range map[string]string{"slwo": `unknown tier "slwo"`, "": "unknown tier", "soak": "no test in"} {
		if _, err := results(t, tier); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", tier, err, want)
		}
	}
}

func TestRaceSelectsConcurrentPackages(t *testing.T) {
	var out strings.Builder
	err := run(t.Context(), []string{"-list", "-race", "-packages", samples, "all"}, &out)
	const want = "quick github.com/barrage-im/barrage/fleet/test/tiers/testdata/locks TestSameName\n"
	if err != nil || out.String() != want {
		t.Errorf("got %q, %v; want %q", out.String(), err, want)
	}
}

func TestPackageRunsAloneAfterTheOthers(t *testing.T) {
	packages, err := load(t.Context(), []string{"./testdata/norace", "./testdata/plain", "./testdata/locks"})
	if err != nil {
		t.Fatal(err)
	}
	got := newPlan(packages, []need.TierName{need.Quick, need.Long}, false).batches
	want := [][]string{{packages[1].path, packages[2].path}, {packages[0].path}}
	if !slices.EqualFunc(got, want, slices.Equal) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestMisplacedDeclarationIsRejected(t *testing.T) {
	for _, source := range []string{
		`func helper(t *testing.T) { need.Tier(t, need.Slow) }`,
		`func TestA(t *testing.T) { t.Parallel(); need.Tier(t, need.Slow) }`,
		`func TestA(t *testing.T) { t.Run("a", func(t *testing.T) { need.Tier(t, need.Slow) }) }`,
		`func TestA(t *testing.T) { need.Tier(t, slow) }`,
		`func TestA(t *testing.T) { need.Tier(t, "slwo") }`,
	} {
		file := filepath.Join(t.TempDir(), "a_test.go")
		if err := os.WriteFile(file, []byte("package a\n"+source), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := new(pkg).readFile(file); err == nil || !strings.Contains(err.Error(), "first statement") {
			t.Errorf("%s: got %v", source, err)
		}
	}
}
