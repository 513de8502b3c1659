package rig

import (
	"fmt"
	"hash/crc32"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing/fstest"
)

// Commits of releases.
const (
	Release040 = "b5b3e2de744fe320058ed266004f30c2573f3b1d" // the first with barrage serve
	Release050 = "c73c287526ae525a6c502450293c205d1169ce8e"

	LastRelease = Release050
)

// repositoryRoot is the root of the clone, as the tests in the folders of fleet/test see it.
const repositoryRoot = "../../.."

// An OldProgram is a program that is built from the project's history.
type OldProgram struct {
	Commit string
	Main   string         // its main package
	Tags   string         // build tags, separated by commas
	Unused *regexp.Regexp // its matches are removed from main.go; nil: nothing is removed
	Own    string         // the text of a main.go that is put into Main; empty: none

	// NoInlining saves a third of the time to compile our own packages, and makes the program unfit for measurements.
	NoInlining bool
}

// Build returns the path of the program. It stays in bin/releases, so it is built only once.
func (p OldProgram) Build() (string, error) {
	dir, err := filepath.Abs(filepath.Join(repositoryRoot, "bin", "releases"))
	if err != nil {
		return "", err
	}
	path := filepath.Join(dir, "barrage-"+p.Commit[:12])
	if p.Own != "" {
		path += fmt.Sprintf("-%08x", crc32.ChecksumIEEE([]byte(p.Own)))
	}
	if p.NoInlining {
		path += "-noinline"
	}
	if _, err := os.Stat(path); err == nil {
		return path, nil
	}

	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	source, err := os.MkdirTemp(dir, "_source-") // go test ./... skips this name, if a killed run leaves it behind
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(source)
	if err := p.checkOut(source); err != nil {
		return "", err
	}

	// Build under another name, so that an interrupted build leaves no program behind.
	built := filepath.Join(source, ".barrage")
	args := []string{"build", "-ldflags=-w", "-tags", "grpcnotrace," + p.Tags, "-o", built}
	if p.NoInlining {
		// The libraries keep their flags, because the build cache has them already.
		args = append(args, "-gcflags=github.com/barrage-im/barrage/...=-dwarf=false -l")
	}

	cmd := exec.Command("go", append(args, p.Main)...) //nolint:noctx // shared by all tests
	cmd.Dir = source
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build it: %w\n%s", err, out)
	}
	return path, os.Rename(built, path)
}

// checkOut writes the program's source to a folder.
func (p OldProgram) checkOut(dir string) error {
	if err := CheckOut(p.Commit, dir); err != nil {
		return err
	}

	if p.Own != "" {
		return os.CopyFS(filepath.Join(dir, p.Main), fstest.MapFS{"main.go": {Data: []byte(p.Own)}})
	}
	if p.Unused == nil {
		return nil
	}

	main := filepath.Join(dir, p.Main, "main.go")
	text, err := os.ReadFile(main)
	if err != nil {
		return err
	}
	return os.WriteFile(main, p.Unused.ReplaceAll(text, nil), 0o600)
}

// CheckOut writes the files of a commit to a folder, whose path must be absolute.
func CheckOut(commit, dir string) error {
	if err := checkInHistory(commit); err != nil {
		return err
	}

	index := filepath.Join(dir, ".index") // the repository's own stays as it is
	for _, args := range [][]string{{"read-tree", commit}, {"checkout-index", "--all", "--prefix=" + dir + "/"}} {
		if _, err := runGit(index, args...); err != nil {
			return err
		}
	}
	return nil
}

// OldFile returns the text that a file had in a commit.
func OldFile(commit, path string) (string, error) {
	if err := checkInHistory(commit); err != nil {
		return "", err
	}
	return runGit("", "show", commit+":"+path)
}

func checkInHistory(commit string) error {
	if _, err := runGit("", "cat-file", "-e", commit+"^{commit}"); err != nil {
		return fmt.Errorf("its commit %s is not in this copy of the repository, from whose history it is built: %w"+
			"Bring the whole history with: git fetch --unshallow", commit, err)
	}
	return nil
}

// runGit runs git at the root of the repository, with another index if one is given.
func runGit(index string, args ...string) (string, error) {
	cmd := exec.Command("git", args...) //nolint:noctx // shared by all tests
	cmd.Dir = repositoryRoot
	if index != "" {
		cmd.Env = append(os.Environ(), "GIT_INDEX_FILE="+index)
	}

	out, err := cmd.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("git %s: %w\n%s", args[0], err, out)
	}
	return strings.TrimLeft(string(out), "\n"), nil
}
