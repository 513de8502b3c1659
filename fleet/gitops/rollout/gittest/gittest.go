// Package gittest makes Git repositories for the tests of rollouts.
package gittest

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// New returns an empty bare repository with the branch main, and a clone of it. Until the
// test ends, git ignores the settings of the user and of the machine. With -short, New
// skips the test.
func New(t *testing.T) (bare, work string) {
	t.Helper()
	if testing.Short() {
		t.Skip("SKIPPED with -short: runs git")
	}

	for _, who := range []string{"AUTHOR", "COMMITTER"} {
		t.Setenv("GIT_"+who+"_NAME", "t")
		t.Setenv("GIT_"+who+"_EMAIL", "t@example.com")
	}
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	t.Setenv("GIT_CONFIG_SYSTEM", os.DevNull)

	dir := t.TempDir()
	bare = filepath.Join(dir, "fleet.git")
	work = filepath.Join(dir, "work")
	Git(t, dir, "init", "--quiet", "--bare", "--initial-branch=main", bare)
	Git(t, dir, "clone", "--quiet", bare, work)
	return bare, work
}

// Git runs git in dir and returns its output. An error ends the test.
func Git(t *testing.T, dir string, args ...string) string {
	t.Helper()
	var stderr strings.Builder
	cmd := exec.CommandContext(t.Context(), "git", args...)
	cmd.Dir = dir
	cmd.Stderr = &stderr

	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("git %s: %v: %s", strings.Join(args, " "), err, &stderr)
	}
	return strings.TrimSpace(string(out))
}

// Push commits all files of a clone and pushes them to main. options are for git itself,
// such as -c KEY=VALUE.
func Push(t *testing.T, work, message string, options ...string) {
	t.Helper()
	Git(t, work, "add", "--all")
	Git(t, work, append(options, "commit", "--quiet", "-m", message)...)
	Git(t, work, "push", "--quiet", "origin", "HEAD:main")
}

// Subjects returns the subjects of the commits of main, the oldest first.
func Subjects(t *testing.T, dir string) []string {
	t.Helper()
	return strings.Split(Git(t, dir, "log", "--reverse", "--format=%s", "main"), "\n")
}

// Write writes a file below dir, creates its folder if necessary, and returns its path.
func Write(t *testing.T, dir, name, text string) string {
	t.Helper()
	at := filepath.Join(dir, name)
	if err := errors.Join(os.MkdirAll(filepath.Dir(at), 0o755), os.WriteFile(at, []byte(text), 0o600)); err != nil {
		t.Fatal(err)
	}
	return at
}

// RefusePushes makes a bare repository answer every push with "commits must be signed".
// It returns the path of the hook that does this.
func RefusePushes(t *testing.T, bare string) (hook string) {
	t.Helper()
	hook = Write(t, bare, "hooks/pre-receive", "#!/bin/sh\necho commits must be signed >&2\nexit 1\n")
	if err := os.Chmod(hook, 0o700); err != nil {
		t.Fatal(err)
	}
	return hook
}

// Key returns the file of a new SSH key. Its public half has the suffix .pub.
func Key(t *testing.T) string {
	t.Helper()
	key := filepath.Join(t.TempDir(), "key")
	if out, err := exec.CommandContext(t.Context(), need.Program(t, "ssh-keygen"), "-q", "-t", "ed25519", "-N", "", "-f", key).CombinedOutput(); err != nil {
		t.Fatalf("%s %v", out, err)
	}
	return key
}

// SignedBy returns the options for Push that sign with an SSH key, unless that is empty.
func SignedBy(key string) []string {
	if key == "" {
		return nil
	}
	return []string{"-c", "gpg.format=ssh", "-c", "user.signingkey=" + key, "-c", "commit.gpgsign=true"}
}
