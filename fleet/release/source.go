package main

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"strings"
)

// checkOut copies the current commit into the empty folder dir, as a repository whose
// only tag is the version. Go writes what Git says into a program. In this copy that
// does not depend on the user's tags, ignored files, line endings or kind of work tree.
func checkOut(ctx context.Context, dir, version string) error {
	root, err := command(ctx, "", "git", "rev-parse", "--show-toplevel")
	if err != nil {
		return fmt.Errorf("a release is built from a commit; run this in a Git clone of Barrage: %w", err)
	}

	changes, err := command(ctx, root, "git", "status", "--porcelain", "--untracked-files=normal")
	if err != nil {
		return err
	}
	if changes != "" {
		return fmt.Errorf("a release is built from a commit, and there are uncommitted changes; commit them, or run git stash --include-untracked:\n%s", changes)
	}

	for _, args := range [][]string{
		{"init", "--quiet", "--template="},
		{"config", "core.autocrlf", "false"},
		{"config", "core.hooksPath", "/dev/null"},
		{"fetch", "--quiet", "--depth=1", "--no-tags", root, "HEAD"},
		{"checkout", "--quiet", "--detach", "FETCH_HEAD"},
		{"update-ref", "refs/tags/v" + version, "HEAD"},
	} {
		if _, err := command(ctx, dir, "git", args...); err != nil {
			return fmt.Errorf("copy the commit: %w", err)
		}
	}
	return nil
}

// command runs a program in dir and returns its output. An error includes all that the
// program has written.
func command(ctx context.Context, dir, program string, args ...string) (string, error) {
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir = dir
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w\n%s", program, args[0], err, bytes.TrimSpace(append(out, stderr.Bytes()...)))
	}
	return strings.TrimRight(string(out), "\n"), nil
}
