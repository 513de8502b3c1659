package main

import (
	"encoding/json"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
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

func TestNamesakeInAnotherPackageDoesNotRun(t *testing.T) {
	got, err := results(t, "-packages", "./testdata/plain ./testdata/namesake", "slow")
	if err != nil {
		t.Fatal(err)
	}

	want := []string{"pass namesake.TestOtherName", "pass plain.TestSameName", "skip plain.TestMissingProgram"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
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
	for tier, want := range map[string]string{"slwo": `unknown tier "slwo"`, "": "unknown tier", "soak": "no test is selected"} {
		if _, err := results(t, tier); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", tier, err, want)
		}
	}
}

func TestPlanHasEachTestOnce(t *testing.T) {
	for mode, want := range map[string][]string{
		"only": {"quick locks TestSameName race"},
		"auto": {
			"quick plain TestLongNames",
			"slow plain TestSameName",
			"slow plain TestMissingProgram",
			"quick locks TestSameName", // it is no part of a server
			"full locks TestCountsAllocations",
			"long norace TestFails", // alone, after the others
		},
	} {
		var out strings.Builder
		args := []string{"-list", "-race", mode, "-packages", "./testdata/norace ./testdata/plain ./testdata/locks", "all"}
		if err := run(t.Context(), args, &out); err != nil {
			t.Fatal(err)
		}

		list := strings.ReplaceAll(out.String(), "github.com/barrage-im/barrage/fleet/test/tiers/testdata/", "")
		if got := strings.Split(strings.TrimSpace(list), "\n"); !slices.Equal(got, want) {
			t.Errorf("-race %s: got %q, want %q", mode, got, want)
		}
	}
}

func TestRunSelectsByName(t *testing.T) {
	got, err := results(t, "-tests", "TestLongNames", "quick,slow")
	if err != nil {
		t.Fatal(err)
	}
	if want := []string{"pass plain.TestLongNames"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}

	_, err = results(t, "-tests", "TestLongNames,TestTypo", "quick")
	if err == nil || !strings.Contains(err.Error(), "no test is named TestTypo") {
		t.Errorf("got %v, want an error that names the unknown test", err)
	}
}

func TestFailuresSelectWhatMustRunAgain(t *testing.T) {
	for packages, want := range map[string]string{
		"./testdata/norace":                   "PKG=norace TESTS=TestFails\n",
		"./testdata/plain":                    "PKG=plain TESTS=TestMissingProgram\n",
		"./testdata/crash":                    "PKG=crash\n",
		"./testdata/norace ./testdata/broken": "",
	} {
		file := filepath.Join(t.TempDir(), "failures")
		err := run(t.Context(), []string{"-no-skips", "-failures", file, "-packages", packages, "all"}, io.Discard)
		if err == nil {
			t.Errorf("%s passed, want a failure", packages)
		}

		got := strings.ReplaceAll(readFile(t, file), "./fleet/test/tiers/testdata/", "")
		if got != want {
			t.Errorf("%s: got %q, want %q", packages, got, want)
		}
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
