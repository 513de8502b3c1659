package e2e

import (
	"fmt"
	"hash/crc32"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"testing/fstest"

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
	{name: "0.4.0", commit: "b5b3e2de744fe320058ed266004f30c2573f3b1d", level: 4, sdk: "protocol/js/barrage.js", main: ".", tags: "devonly"},
}

func (r release) String() string { return r.name }

// releaseDir is where the programs of releases are kept: each is built once.
const releaseDir = "../../../bin/releases"

var releaseBuilds sync.Map // commit → func() (string, error), each run once

// program is the release's own program, built from the project's history.
func (r release) program(t testing.TB) string {
	t.Helper()
	build, _ := releaseBuilds.LoadOrStore(r.commit, sync.OnceValues(r.build))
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
	dir, err := filepath.Abs(releaseDir)
	if err != nil {
		return "", err
	}
	path := filepath.Join(dir, "barrage-"+r.commit[:12])
	if r.own != "" {
		path += fmt.Sprintf("-%08x", crc32.ChecksumIEEE([]byte(r.own)))
	}
	if _, err := os.Stat(path); err == nil {
		return path, nil
	}
	if err := r.inHistory(); err != nil {
		return "", err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	source, err := os.MkdirTemp(dir, "_source-") // go test ./... skips this name, if a killed run leaves it behind
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(source)
	index := filepath.Join(source, ".index") // the repository's own stays as it is
	for _, args := range [][]string{{"read-tree", r.commit}, {"checkout-index", "--all", "--prefix=" + source + "/"}} {
		if out, err := r.git(index, args...); err != nil {
			return "", fmt.Errorf("git %s: %w\n%s", args[0], err, out)
		}
	}
	if r.own != "" {
		if err := os.CopyFS(filepath.Join(source, r.main), fstest.MapFS{"main.go": {Data: []byte(r.own)}}); err != nil {
			return "", err
		}
	}
	if r.unused != nil {
		main := filepath.Join(source, r.main, "main.go")
		text, err := os.ReadFile(main)
		if err != nil {
			return "", err
		}
		if err := os.WriteFile(main, r.unused.ReplaceAll(text, nil), 0o600); err != nil {
			return "", err
		}
	}
	// Build under another name, so that an interrupted build leaves no program behind.
	built := filepath.Join(source, ".barrage")
	cmd := exec.Command("go", "build", "-ldflags=-w", "-tags", "grpcnotrace,"+r.tags, "-o", built, r.main) //nolint:noctx // shared by all tests
	cmd.Dir = source
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build it: %w\n%s", err, out)
	}
	return path, os.Rename(built, path)
}

// source returns the text of one of the release's files.
func (r release) source(t *testing.T, path string) string {
	t.Helper()
	if err := r.inHistory(); err != nil {
		t.Fatalf("release %q: %v", r.name, err)
	}
	text, err := r.git("", "show", r.commit+":"+path)
	if err != nil {
		t.Fatalf("release %q: %v\n%s", r.name, err, text)
	}
	return text
}

func (r release) inHistory() error {
	if out, err := r.git("", "cat-file", "-e", r.commit+"^{commit}"); err != nil {
		return fmt.Errorf("its commit %s is not in this copy of the repository, from whose history it is built: %w\n%s"+
			"Bring the whole history with: git fetch --unshallow", r.commit, err, out)
	}
	return nil
}

// git runs git at the root of the repository.
func (r release) git(index string, args ...string) (string, error) {
	cmd := exec.Command("git", args...) //nolint:noctx // shared by all tests
	cmd.Dir = "../../.."
	if index != "" {
		cmd.Env = append(os.Environ(), "GIT_INDEX_FILE="+index)
	}
	out, err := cmd.CombinedOutput()
	return strings.TrimLeft(string(out), "\n"), err
}
