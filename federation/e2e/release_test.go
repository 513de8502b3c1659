package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
)

// A release is a published version. Its data, nodes, edges, clients and commands must keep
// working with those of the working tree.
type release struct {
	name   string
	commit string
	// unused matches those parts of its main.go that no test here needs: without the
	// libraries of Kubernetes and Flux it is compiled in a third of the time.
	unused *regexp.Regexp
}

// releases lists all releases, oldest first. The last one runs in one cluster with the working
// tree.
var releases = []release{
	{"first", "6c01972d2a9ade00b62781fd376422923d839fd5", regexp.MustCompile(
		`(?m)^\t(\w+ )?"github.com/barrage-im/barrage/(fleet|predictor|predictor/cmd|protocol/canary)"\n` +
			`|^\t\{"(fleet|predictor)", .*\n|^\t"predictor": .*\n|^// canaries are (.*\n)*?}\n`)},
}

func (r release) String() string { return r.name }

// releaseDir is where the programs of releases are kept: each is built once.
const releaseDir = "../../bin/releases"

var releaseBuilds sync.Map // commit → func() (string, error), each run once

// program is the release's own program, built from the project's history.
func (r release) program(t *testing.T) string {
	t.Helper()
	build, _ := releaseBuilds.LoadOrStore(r.commit, sync.OnceValues(r.build))
	path, err := build.(func() (string, error))()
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
	if _, err := os.Stat(path); err == nil {
		return path, nil
	}
	if out, err := r.git("", "cat-file", "-e", r.commit+"^{commit}"); err != nil {
		return "", fmt.Errorf("its commit %s is not in this copy of the repository, from whose history it is built: %w\n%s"+
			"Bring the whole history with: git fetch --unshallow", r.commit, err, out)
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	source, err := os.MkdirTemp(dir, "source-")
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
	main := filepath.Join(source, "main.go")
	text, err := os.ReadFile(main)
	if err != nil {
		return "", err
	}
	if err := os.WriteFile(main, r.unused.ReplaceAll(text, nil), 0o600); err != nil {
		return "", err
	}
	// Build under another name, so that an interrupted build leaves no program behind.
	built := filepath.Join(source, ".barrage")
	cmd := exec.Command("go", "build", "-ldflags=-w", "-o", built, ".") //nolint:noctx // shared by all tests
	cmd.Dir = source
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build it: %w\n%s", err, out)
	}
	return path, os.Rename(built, path)
}

// git runs git at the root of the repository.
func (r release) git(index string, args ...string) (string, error) {
	cmd := exec.Command("git", args...) //nolint:noctx // shared by all tests
	cmd.Dir = "../.."
	if index != "" {
		cmd.Env = append(os.Environ(), "GIT_INDEX_FILE="+index)
	}
	out, err := cmd.CombinedOutput()
	return strings.TrimLeft(string(out), "\n"), err
}
