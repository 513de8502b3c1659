package main

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"testing"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// loadSamples reads the sample packages, and puts the one with locks into a server's folder.
func loadSamples(t *testing.T) []*pkg {
	packages, err := load(t.Context(), []string{"./testdata/kube", "./testdata/locks", "./testdata/namesake"})
	if err != nil {
		t.Fatal(err)
	}
	packages[1].folder = "./core/locks"
	return packages
}

func TestSharesDivideTheQuickTests(t *testing.T) {
	packages := loadSamples(t)

	for _, c := range []struct {
		quick share
		race  raceMode
		want  []string
	}{
		{shareDev, raceOff, []string{"locks.TestSameName", "namesake.TestSameName"}},
		{shareKubernetes, raceOff, []string{"kube.TestThroughAnotherPackage", "namesake.TestOnlyInFullBuild"}},
		{shareUnraced, raceOff, []string{"namesake.TestSameName"}},
		{shareRest, raceAuto, []string{"kube.TestThroughAnotherPackage", "namesake.TestOnlyInFullBuild", "locks.TestSameName race"}},
	} {
		p, err := newPlan(packages, selection{tiers: []need.TierName{need.Quick}, quick: c.quick, race: c.race})
		if err != nil {
			t.Fatal(err)
		}

		if got := plannedTests(p); !slices.Equal(got, c.want) {
			t.Errorf("the share %s has %q, want %q", c.quick, got, c.want)
		}
	}
}

func TestFileCanOptOutOfRaceDetector(t *testing.T) {
	p, err := newPlan(loadSamples(t), selection{tiers: []need.TierName{need.Full}, race: raceAuto})
	if err != nil {
		t.Fatal(err)
	}

	if got, want := plannedTests(p), []string{"locks.TestCountsAllocations"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func plannedTests(p plan) (names []string) {
	for _, b := range p {
		for _, t := range b.tests() {
			name := fmt.Sprintf("%s.%s", path.Base(t.Package), t.Test)
			if b.race {
				name += " race"
			}
			names = append(names, name)
		}
	}
	return names
}

func TestImportGraphLeavesErrorsToCompiler(t *testing.T) {
	for source, want := range map[string]bool{
		"//go:build !devonly\n\npackage a":           true,
		`package a; import _ "example.com/mistyped"`: false,
	} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "a.go"), []byte(source), 0o600); err != nil {
			t.Fatal(err)
		}

		graph := importGraph{module: "example.com", root: dir, needs: map[string]bool{}}
		if got := graph.testsNeedKubernetes(dir); got != want {
			t.Errorf("%q needs Kubernetes: got %t, want %t", source, got, want)
		}
	}
}

func TestTestsBehindTagsAreRejected(t *testing.T) {
	for source, wantError := range map[string]bool{
		"//go:build devonly\n\npackage a; func TestA(*testing.T) {}": true,
		"//go:build race\n\npackage a; func TestA(*testing.T) {}":    true,
		"//go:build race\n\npackage a; const timeout = 3":            false,
		"//go:build plan9\n\npackage a; func TestA(*testing.T) {}":   false,
	} {
		file := filepath.Join(t.TempDir(), "a_test.go")
		if err := os.WriteFile(file, []byte(source), 0o600); err != nil {
			t.Fatal(err)
		}

		if err := rejectHiddenTests(file); (err != nil) != wantError {
			t.Errorf("%q: got %v, want an error: %t", source, err, wantError)
		}
	}
}
