package main

import (
	"fmt"
	"slices"
	"strings"
)

// An event is a line of go test -json:
//
//	{"Action":"fail","Package":"example.com/core","Test":"TestSplit/three_nodes"}
type event struct {
	testID
	Action      string
	Output      string
	FailedBuild string
}

// failures finds the tests that must run again. In doubt it names more of them, because a
// repetition that passes must mean that every test has passed.
type failures struct {
	noSkips  bool // a skipped test counts as failed
	hasSkips bool // a test was skipped although noSkips is set

	tests    map[testID]bool // top-level tests that failed
	packages map[string]bool // packages that failed as a whole
	ranToEnd map[string]bool // packages whose current binary has reported failed tests, and did not crash

	unfinished  int // packages for which go test has reported no result
	buildFailed bool
}

func newFailures(noSkips bool) *failures {
	return &failures{
		noSkips:  noSkips,
		tests:    map[testID]bool{},
		packages: map[string]bool{},
		ranToEnd: map[string]bool{},
	}
}

// expect announces a run of go test.
func (f *failures) expect(packages int) {
	f.unfinished += packages
	clear(f.ranToEnd)
}

func (f *failures) record(e event) {
	if e.Test == "" {
		f.recordPackage(e)
		return
	}

	forbiddenSkip := e.Action == "skip" && f.noSkips
	f.hasSkips = f.hasSkips || forbiddenSkip

	if e.Action == "fail" || forbiddenSkip {
		topLevel, _, _ := strings.Cut(e.Test, "/")
		f.tests[testID{e.Package, topLevel}] = true
	}
}

func (f *failures) recordPackage(e event) {
	switch e.Action {
	case "output":
		// A binary prints this after its last test. After a panic or a timeout, the line is
		// missing, and some tests have not run.
		if e.Output == "FAIL\n" {
			f.ranToEnd[e.Package] = true
		}
	case "pass", "skip":
		f.unfinished--
	case "fail":
		f.unfinished--
		f.buildFailed = f.buildFailed || e.FailedBuild != ""

		// The whole package must run again if its binary crashed, or if it failed although no test did.
		// The latter happens when there is a data race between two tests.
		if !f.ranToEnd[e.Package] || len(f.testsOf(e.Package)) == 0 {
			f.packages[e.Package] = true
		}
	}
}

// testsOf returns the sorted names of a package's failed tests.
func (f *failures) testsOf(path string) []string {
	var names []string
	for id := range f.tests {
		if id.Package == path {
			names = append(names, id.Test)
		}
	}
	slices.Sort(names)
	return names
}

// selectors returns a line of make variables for each failed package, or nothing if the whole tier must run again:
//
//	PKG=./core TESTS=TestMove,TestSplit
//	PKG=./edge-node
func (f *failures) selectors(packages []*pkg) string {
	if f.unfinished > 0 || f.buildFailed {
		return ""
	}

	var lines strings.Builder
	for _, p := range packages {
		names := f.testsOf(p.path)

		switch {
		case f.packages[p.path]:
			fmt.Fprintf(&lines, "PKG=%s\n", p.folder)
		case len(names) > 0:
			fmt.Fprintf(&lines, "PKG=%s TESTS=%s\n", p.folder, strings.Join(names, ","))
		}
	}
	return lines.String()
}
