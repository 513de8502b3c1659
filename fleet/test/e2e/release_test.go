package e2e

import (
	"regexp"
	"sync"
	"testing"

	"github.com/barrage-im/barrage/fleet/test/rig"
)

// A release is a published version. The working tree must open its data and serve its clients.
type release struct {
	name   string
	commit string
	level  uint32 // the highest that it supports
	sdk    string // the bundle of its JavaScript SDK

	// No test here needs the libraries of Kubernetes and Flux, which take two thirds of the
	// build time. main is a package that builds without them, with the build tags in tags, once
	// the matches of unused are removed from its main.go.
	main   string
	tags   string
	unused *regexp.Regexp // nil: nothing is removed

	own string // the text of a main package that is built in place of the release's; empty: none

	optimized bool // see asShipped
}

// releases lists all releases, oldest first.
var releases = []release{
	{
		name: "0.1.0", commit: "6c01972d2a9ade00b62781fd376422923d839fd5", level: 1, sdk: "federation/dev/page/barrage.js", main: ".",
		unused: regexp.MustCompile(
			`(?m)^\t(\w+ )?"github.com/barrage-im/barrage/(fleet|predictor|predictor/cmd|protocol/canary)"\n` +
				`|^\t\{"(fleet|predictor)", .*\n|^\t"predictor": .*\n|^// canaries are (.*\n)*?}\n`),
	},
	{name: "0.2.0", commit: "c876a6e24781c83f2d4d335f094c1a7aa25d4aa6", level: 2, sdk: "protocol/js/barrage.js", main: "./federation/dev/trial"},
	{name: "0.3.0", commit: "8ff0775b33f4ed45df21f73f73944e739902db0c", level: 3, sdk: "protocol/js/barrage.js", main: ".", tags: "devonly"},
	{name: "0.4.0", commit: rig.Release040, level: 4, sdk: "protocol/js/barrage.js", main: ".", tags: "devonly"},
	{name: "0.5.0", commit: rig.Release050, level: 5, sdk: "protocol/js/barrage.js", main: ".", tags: "devonly"},
}

func (r release) String() string { return r.name }

// asShipped returns the release with a program that is as fast as its users' one, and takes longer to build.
func (r release) asShipped() release {
	r.optimized = true
	return r
}

var releaseBuilds sync.Map // release → func() (string, error), each run once

// program is the release's own program, built from the project's history.
func (r release) program(t testing.TB) string {
	t.Helper()
	build, _ := releaseBuilds.LoadOrStore(r, sync.OnceValues(r.build))
	path, err := build.(func() (string, error))()
	if err != nil {
		t.Fatalf("release %q: %v", r.name, err)
	}
	return path
}

// startCluster starts a cluster of the release.
func (r release) startCluster(t *testing.T, o rig.ClusterOptions) *rig.Cluster {
	t.Helper()
	o.Program, o.FirstAlone = r.program(t), r.level < 3
	return rig.StartCluster(t, o)
}

// withSDK builds a program that uses the release's Go SDK.
func (r release) withSDK(t *testing.T, source string) string {
	t.Helper()
	r.own, r.main, r.unused = source, "./own", nil
	path, err := r.build()
	if err != nil {
		t.Fatalf("release %q: %v", r.name, err)
	}
	return path
}

func (r release) build() (string, error) {
	program := rig.OldProgram{Commit: r.commit, Main: r.main, Tags: r.tags, Unused: r.unused, Own: r.own, NoInlining: !r.optimized}
	return program.Build()
}

// source returns the text of one of the release's files.
func (r release) source(t *testing.T, path string) string {
	t.Helper()
	text, err := rig.OldFile(r.commit, path)
	if err != nil {
		t.Fatalf("release %q: %v", r.name, err)
	}
	return text
}
